package goroutine

import (
	"context"
	"runtime"
	"runtime/pprof"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestParseReadsStateLabelsAndFrames(t *testing.T) {
	all := Parse(`goroutine 7 [running]:
main.main()
	/src/main.go:9 +0x1d

goroutine 34 [select (durable), 2 minutes, synctest bubble 12] {a: 1, b: 2}:
example.com/shop.(*buffer).get(0xc000124000, {0x1, 0x2})
	/src/shop/buffer.go:412 +0x115
example.com/shop.Open.func6(...)
	/src/shop/open.go:477
created by example.com/shop.Open in goroutine 33
	/src/shop/open.go:475 +0x1f05
`)
	require.Len(t, all, 2)
	require.Zero(t, all[0].Bubble)
	require.True(t, all[0].IsBusy())

	g := all[1]
	require.EqualValues(t, 34, g.ID)
	require.EqualValues(t, 12, g.Bubble)
	require.True(t, g.IsDurable())
	require.Equal(t, "2", g.Label("b"))
	require.Equal(t, "/src/shop/buffer.go:412", g.Frames[0].Position)
	require.Equal(t, "select (durable): example.com/shop.(*buffer).get < example.com/shop.Open.func6 < started by example.com/shop.Open",
		g.String())
}

func TestParseReadsQuotedLabelsAndLongHeaders(t *testing.T) {
	for _, header := range []string{
		`goroutine 3 [select, synctest bubble 2] {a: "x\", b: ] {y}", empty: , b: A1}:`,
		`goroutine 3 gp=0x1 m=nil [select, locked to thread, synctest bubble 2] {b: A1, a: "x\", b: ] {y}"}:`,
	} {
		g := Parse(header)[0]
		require.EqualValues(t, 3, g.ID, header)
		require.EqualValues(t, 2, g.Bubble, header)
		require.Equal(t, "select", g.State, header)
		require.Equal(t, `x", b: ] {y}`, g.Label("a"), header)
		require.Equal(t, "A1", g.Label("b"), header)
		require.Empty(t, g.Label("c"), header)
	}
	require.Empty(t, Parse("goroutine  [x]\n\ngoroutine pool [full]:"))
}

func TestLabelIsInherited(t *testing.T) {
	require.Empty(t, Label("b"))
	value := make(chan string)
	pprof.Do(t.Context(), pprof.Labels("a", "1", "b", "2"), func(context.Context) {
		go func() { value <- Label("b") }()
	})
	require.Equal(t, "2", <-value)
}

func TestSettleNoticesAMutex(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		current := CurrentBubble()
		for _, b := range []Bubble{current, {ID: current.ID}} {
			var mu sync.Mutex
			var done atomic.Bool
			mu.Lock()
			go func() {
				mu.Lock()
				defer mu.Unlock()
				for range 3 * yieldsPerDump {
					runtime.Gosched()
				}
				done.Store(true)
			}()
			require.False(t, b.Settle())

			mu.Unlock()
			require.True(t, b.Settle())
			require.True(t, done.Load())
		}
		if !isTestedGo() {
			t.Skip("the layouts in seam_bubble.go have not been compared with this Go, so only the slow way was tested")
		}
		require.NotNil(t, current.state)
	})
}

func TestParseIgnoresAncestors(t *testing.T) {
	const own = "goroutine 7 [select]:\nmain.work()\n\t/main.go:9\ncreated by main.start in goroutine 6\n\t/main.go:5\n"
	const ancestor = "[originating from goroutine 6]:\nmain.start(...)\n\t/main.go:5\ncreated by main.main\n\t/main.go:2\n"
	require.Equal(t, Parse(own), Parse(own+ancestor))
}
