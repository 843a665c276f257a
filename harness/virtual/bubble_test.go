package virtual

import (
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

func TestVirtualTimeOutrunsWallClock(t *testing.T) {
	wall := time.Now()
	var virtual time.Duration
	require.NoError(t, New(t, 1).Run(func() {
		start := time.Now()
		time.Sleep(24 * time.Hour)
		virtual = time.Since(start)
	}))
	require.Equal(t, 24*time.Hour, virtual)
	require.Less(t, time.Since(wall), time.Minute)
}

func TestRunReportsLeakedGoroutines(t *testing.T) {
	for name, leak := range map[string]func(){
		"reports a goroutine that blocks forever":            func() { go waitForEver() },
		"reports a goroutine that loops on a ticker forever": func() { go tickForEver() },
	} {
		t.Run(name, func(t *testing.T) {
			err := New(t, 1).Run(leak)
			require.ErrorContains(t, err, "1 goroutines did not end")
			require.ErrorContains(t, err, "ForEver < started by")
		})
	}
}

func TestIdenticalLeakedGoroutinesAreGrouped(t *testing.T) {
	err := New(t, 1).Run(func() {
		for range 3 {
			go waitForEver()
		}
	})
	require.ErrorContains(t, err, "3 goroutines did not end\n    3 × ")
}

func TestGoroutinesMayEndWithinGracePeriod(t *testing.T) {
	require.NoError(t, New(t, 1).Run(func() {
		go func() { time.Sleep(gracePeriod / 2) }()
	}))
}

func TestRunReturnsPanicAsError(t *testing.T) {
	require.ErrorContains(t, New(t, 1).Run(func() { panic("so it goes") }), "so it goes")
}

func TestRunReturnsGoexitAsError(t *testing.T) {
	require.EqualError(t, New(t, 1).Run(runtime.Goexit), "the body ended early, by runtime.Goexit, as FailNow does")
}

func TestStuckErrorListsBlockingGoroutines(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	var lock sync.Mutex
	lock.Lock()
	defer lock.Unlock()
	for name, wait := range map[string]func(){
		"lists a goroutine that stops virtual time by waiting on a real socket": func() { _, _ = listener.Accept() },
		"lists a goroutine that stops virtual time by waiting for a mutex":      func() { lock.Lock() }, // blocks until the test ends
	} {
		t.Run(name, func(t *testing.T) {
			b := newBubble(t, func() {
				go wait()
				time.Sleep(time.Hour)
			})
			b.stallTimeout = 100 * time.Millisecond
			err := b.run()
			require.ErrorContains(t, err, "virtual time has stood still for 100ms: 1 goroutines neither end nor wait")
			require.ErrorContains(t, err, "TestStuckErrorListsBlockingGoroutines.func")
			var stuck interface{ Stuck() bool }
			require.ErrorAs(t, err, &stuck)
			require.True(t, stuck.Stuck())
		})
	}
}

// A run counts as stuck only if the process used processor time while virtual time stood still. A run that a busy machine keeps from
// running is not stuck, even after several times stallTimeout.
func TestStarvedBubbleIsNotStuck(t *testing.T) {
	for _, perLook := range []time.Duration{0, time.Second} {
		var looks atomic.Int64
		var over atomic.Bool
		b := newBubble(t, func() {
			for looks.Load() < 4 && !over.Load() {
				runtime.Gosched()
			}
		})
		b.stallTimeout, b.processorTime = 20*time.Millisecond, func() time.Duration { return time.Duration(looks.Add(1)) * perLook }
		err := b.run()
		if over.Store(true); perLook == 0 {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, "virtual time has stood still")
			<-b.ended
		}
	}
}

// view imitates a mistake that a manager may make: its method refresh holds a mutex while it waits for time to pass.
type view struct {
	mu sync.RWMutex
	n  int
}

func (v *view) refresh() {
	v.mu.Lock()
	defer v.mu.Unlock()
	time.Sleep(time.Minute)
	v.n++
}

func (v *view) read() int {
	v.mu.RLock() // here
	defer v.mu.RUnlock()
	return v.n
}

func TestStuckErrorLocatesLockWait(t *testing.T) {
	source, err := os.ReadFile("bubble_test.go")
	require.NoError(t, err)
	line := 1 + strings.Count(string(source[:strings.Index(string(source), "v.mu.RLock() // here")]), "\n")
	v := new(view)
	b := newBubble(t, func() {
		go v.refresh()
		time.Sleep(time.Second)
		v.read()
	})
	err = b.run()

	var stuck *StuckError
	require.ErrorAs(t, err, &stuck)
	require.Less(t, stuck.For, stallTimeout)
	require.ErrorContains(t, err, "--engine embedded")
	require.ErrorContains(t, err, "1 × waits in sync.RWMutex.RLock at ")
	require.ErrorContains(t, err, fmt.Sprintf("bubble_test.go:%d: github.com/stormwatch/stormwatch/harness/virtual.(*view).read < ", line))
	require.ErrorContains(t, err, "a lock that is held while its holder waits, for the network say, stops virtual time")
	require.NotContains(t, err.Error(), "sync.(*RWMutex)")
}

func TestEndlessBodyTimesOutWithStack(t *testing.T) {
	var ticks atomic.Int64
	b := newBubble(t, func() {
		for range time.Tick(time.Hour) {
			ticks.Add(1)
		}
	})
	b.limit = 100 * time.Millisecond
	err := b.run()
	require.ErrorContains(t, err, "the test ran out of time before the body ended: 1 goroutines in the body")
	require.ErrorContains(t, err, "TestEndlessBodyTimesOutWithStack.func")
	require.Eventually(t, func() bool {
		before := ticks.Load()
		<-time.After(10 * time.Millisecond)
		return ticks.Load() == before
	}, time.Second, time.Millisecond, "its time stands still from then on")
}

func TestPacerPausesAfterFailedPublish(t *testing.T) {
	require.NoError(t, New(t, 1).Run(func() {
		log := zap.New(pacer{LevelEnabler: zapcore.WarnLevel, pause: time.Second})
		start := time.Now()
		log.Warn("anything else")
		require.Zero(t, time.Since(start))
		log.Warn(publishFailedMessage)
		require.Equal(t, time.Second, time.Since(start))
	}))
}

func waitForEver() { <-make(chan struct{}) }

func tickForEver() {
	for range time.Tick(time.Second) { // loop forever, so that the goroutine leaks
	}
}

func TestStuckErrorSaysWhetherTheWaitIsOutside(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	outer := make(chan struct{})
	var lock sync.Mutex
	lock.Lock()

	for _, c := range []struct {
		wait      func()
		advice    string
		isOutside bool
	}{
		{func() { _, _ = listener.Accept() }, "start your code without its server", true},
		{func() { <-outer }, "create the channel each time that your code starts", true},
		{lock.Lock, "use stormwatch test", false},
	} {
		b := newBubble(t, c.wait)
		b.stallTimeout = 100 * time.Millisecond
		err := b.run()
		require.ErrorContains(t, err, c.advice)
		require.Equal(t, c.isOutside, errors.Is(err, runstate.ErrOutsideWait), err)
	}
}

// The watchdog looks at a bubble whenever virtual time has not advanced for a while. That is usual in a run with thousands of goroutines,
// which is just when a dump of their stacks is expensive.
func TestBusyBubbleIsNotDumped(t *testing.T) {
	defer useOneProcessor()()
	var isDone atomic.Bool
	var busy sync.WaitGroup
	defer busy.Wait()
	defer isDone.Store(true)
	busy.Go(func() {
		for !isDone.Load() {
			runtime.Gosched()
		}
	})

	b := newBubble(t, nil)
	require.Less(t, testing.AllocsPerRun(10, func() { b.isStalledByMutex() }), 5.0)
}
