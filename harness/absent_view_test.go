package harness_test

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
)

// When a manager's View method returns false, the harness ignores the entries (Facts) of the view that View returns as well.
func TestFactsOfAbsentViewAreIgnored(t *testing.T) {
	var absent atomic.Bool
	c := wrapPlain(func(m harness.Manager) harness.Manager {
		return viewStub{m, func(cluster string) (harness.View, bool) {
			v, ok := m.View(cluster)
			return v, ok && !absent.Load()
		}}
	})
	r := execute(t, oneMember, c, func(w *harness.World) {
		w.StartManager()
		absent.Store(true)
		w.Sleep(2 * w.Timing().Observe)
		absent.Store(false)
		w.RequireFresh(w.Cluster("alpha"))
	})
	require.Contains(t, requireFailure(t, r, "nothing lost"), "the manager said that it does not manage the cluster")
	gone := record.Change{Subject: harness.Subject{Kind: "counter", Name: "one"}}
	var seen int
	for _, v := range r.Record.Views {
		if v.Absent {
			seen++
			require.Equal(t, []record.Change{gone}, v.Changes)
		}
	}
	require.Equal(t, 1, seen)
}
