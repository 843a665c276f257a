package managers

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

// launchedClient is the client of a separate program. It embeds viewlessClient only for the methods that package program normally
// supplies.
type launchedClient struct {
	*Launcher
	viewlessClient
}

// The harness observes and stops a separate program in goroutines that carry the program's profiler label. Those goroutines belong to the
// harness, so they must not be reported as the program's leaks.
func TestOnlyGoCodeLeaksGoroutines(t *testing.T) {
	for separate, leaks := range map[bool]int{false: 1, true: 0} {
		synctest.Test(t, func(t *testing.T) {
			r := runstate.New(t.Context(), "", bound.Outside(), 0)
			defer r.End()
			m := &Manager{Recorder: r.Recorder, label: t.Name()}
			if m.client = (&goClient{Manager: m}); separate {
				m.client = launchedClient{Launcher: &Launcher{Manager: m}}
			}
			m.closed.Store(true)
			r.Go(func(ctx context.Context) { m.withLabel(func() { <-ctx.Done() }) })
			synctest.Wait()
			require.NoError(t, (&Group{Run: r, list: []*Manager{m}}).Close())
			require.Len(t, r.Recorder.Finish().Left, leaks)
		})
	}
}

// A goroutine profile lists the largest group of identical goroutines first, directly below its header line. The parser must not mistake
// the header for that group's count.
func TestLargestGoroutineLeakHasItsCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &Manager{label: t.Name()}
		m.withLabel(func() {
			for range 300 {
				go func() { <-t.Context().Done() }()
			}
		})
		synctest.Wait()

		left := (&goClient{Manager: m}).goroutines()
		require.Len(t, left, 1)
		require.Contains(t, left[0], "goroutine: 300 × ")
	})
}
