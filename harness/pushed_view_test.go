package harness_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
)

// pushForwarder is a manager that pushes the wrapped manager's views unchanged, while its View method is replaced. So the two can disagree.
type pushForwarder struct{ viewStub }

func (p pushForwarder) Push(f func(string, harness.View)) { p.Manager.(harness.Pusher).Push(f) }

// runWithEmptyView runs a manager that pushes correct views, but whose View method returns no entries while empty returns true. The
// argument of empty is the time since the first call of View.
func runWithEmptyView(t *testing.T, empty func(since time.Duration) bool) *harness.Result {
	t.Helper()
	begun := time.Time{}
	c := wrapPlain(func(m harness.Manager) harness.Manager {
		return pushForwarder{viewStub{m, func(cluster string) (harness.View, bool) {
			if begun.IsZero() {
				begun = time.Now()
			}
			v, ok := m.View(cluster)
			if empty(time.Since(begun)) {
				v.Facts = nil
			}
			return v, ok
		}}}
	})
	return execute(t, oneMember, c, startManager)
}

func TestViewMustMatchPushedView(t *testing.T) {
	r := runWithEmptyView(t, func(time.Duration) bool { return true })
	require.Contains(t, requireFailure(t, r, "honesty"), "View has differed from the pushed facts for 150ms")

	// View may differ from the pushed view for a short time, here 100 ms, because a push may be in flight when the harness calls View.
	r = runWithEmptyView(t, func(since time.Duration) bool { return since%time.Second < 100*time.Millisecond })
	require.Equal(t, record.Passed, r.Outcome, r.String())
}
