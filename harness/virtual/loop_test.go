package virtual

import (
	"context"
	"os"
	"path/filepath"
	"runtime/pprof"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/goroutine"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// newBusyBubble returns a bubble that runs f in a goroutine while its body sleeps for an hour. If manager is set, the goroutine is labeled
// as a manager's. The bubble reports an endless loop after 500 ms of computing.
func newBusyBubble(t *testing.T, manager bool, f func()) *bubble {
	labels := pprof.Labels()
	if manager {
		labels = pprof.Labels("stormwatch", "manager 1")
	}
	b := newBubble(t, func() {
		pprof.Do(context.Background(), labels, func(context.Context) { go f() })
		<-time.After(time.Hour)
	})
	b.busyLoopLimit = 500 * time.Millisecond
	return b
}

func TestBusyLoopPanicsWithItsLocation(t *testing.T) {
	testutil.SkipIfShort(t)
	closed := make(chan int)
	close(closed)
	for shape, loop := range map[string]func(stop *atomic.Bool){
		"reports a loop that keeps receiving from a closed channel": func(stop *atomic.Bool) {
			for !stop.Load() {
				<-closed
			}
		},
		"reports a loop that spins on a select with a default case": func(stop *atomic.Bool) {
			for never := make(chan int); !stop.Load(); {
				select {
				case <-never:
				default:
				}
			}
		},
	} {
		t.Run(shape, func(t *testing.T) {
			file, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
			require.NoError(t, err)
			defer file.Close()
			defer func(before *os.File) { os.Stderr = before }(os.Stderr)
			os.Stderr = file
			stop := new(atomic.Bool)
			b := newBusyBubble(t, true, func() { loop(stop) })
			defer func() { stop.Store(true); <-b.ended }()
			const what = "fatal error: endless loop: the manager ran for 500ms without a pause, and virtual time stood still"
			require.PanicsWithValue(t, what, func() { _ = b.run() })
			output, err := os.ReadFile(file.Name())
			require.NoError(t, err)
			require.Regexp(t, `\A`+what+`\n\ngoroutine \d+ \[running, synctest bubble \d+.*"manager 1".*:\n`+
				`(?s:.*)virtual\.TestBusyLoopPanicsWithItsLocation\.func\d+\(.*\)\n\t.*/loop_test.go:\d+`, string(output))
		})
	}
}

// compute keeps the processor busy until the process has used d of processor time.
func compute(d time.Duration) {
	for until := goroutine.CPUTime() + d; goroutine.CPUTime() < until; {
	}
}

func TestLongComputationIsNotBusyLoop(t *testing.T) {
	testutil.SkipIfShort(t)
	require.NoError(t, newBusyBubble(t, true, func() { compute(300 * time.Millisecond) }).run(), "a manager with much to do")
	require.NoError(t, newBusyBubble(t, false, func() { compute(time.Second) }).run(), "the harness, or etcd")
}
