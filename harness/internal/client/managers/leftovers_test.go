package managers

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
)

// launchedClient is a program's client. viewlessClient only supplies the methods that package programs would.
type launchedClient struct {
	*Launcher
	viewlessClient
}

// The harness observes a program, and stops it, in goroutines that have the program's label.
func TestOnlyGoCodeLeaksGoroutines(t *testing.T) {
	for separate, leaks := range map[bool]int{false: 1, true: 0} {
		synctest.Test(t, func(t *testing.T) {
			r := run.New(t.Context(), "", bound.Outside(), 0)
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

// The largest group comes first in the profile, right below its header.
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
