package scenarios_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/fakes/flawed"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// lapsingManager is a manager with a bug: in the reload with the given number, it ignores the change to one cluster. The next reload
// applies the change.
type lapsingManager struct {
	harness.Manager
	reload  int
	cluster string

	applies  int
	previous []harness.Target
}

func (m *lapsingManager) Apply(ctx context.Context, targets []harness.Target) error {
	if m.applies == m.reload {
		isIgnored := func(t harness.Target) bool { return t.Cluster == m.cluster }
		targets = slices.DeleteFunc(slices.Clone(targets), isIgnored)
		if i := slices.IndexFunc(m.previous, isIgnored); i >= 0 {
			targets = append(targets, m.previous[i])
		}
	}

	m.applies++
	m.previous = targets
	return m.Manager.Apply(ctx, targets)
}

func TestIgnoredChangeFailsAtItsReload(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)
	clusters := map[record.ReloadKind][2]string{
		record.ReloadAdds:             {"alpha", "delta"},
		record.ReloadRemoves:          {"alpha", "delta"},
		record.ReloadChangesEndpoints: {"beta", "gamma"},
		record.ReloadChangesLogin:     {"beta", "gamma"},
	}

	tested := map[record.ReloadKind]bool{}
	for i, pair := range record.ReloadPairs() {
		for side, kind := range pair {
			if kind == record.ReloadKeeps || tested[kind] && !testutil.IsNightly() {
				continue
			}
			tested[kind] = true

			number := i + 1
			cluster := clusters[kind][side]
			t.Run(fmt.Sprintf("%d-%s", number, cluster), func(t *testing.T) {
				if testutil.Delegated(t) {
					return
				}
				c := flawed.Sound()
				c.New = func(s harness.Setup) (harness.Manager, error) {
					m, err := flawed.Sound().New(s)
					return &lapsingManager{Manager: m, reload: number, cluster: cluster}, err
				}

				r := execute(t, scenarioByName(t, "reload-pairs"), c)
				require.Equal(t, record.Failed, r.Outcome, r.String())

				want := fmt.Sprintf(`This began after reload %d, which .*%s %s`, number, kind, cluster)
				require.Regexp(t, "^.*"+want, r.Failed()[0].Symptom, r.String())
				require.Regexp(t, want, r.String())
			})
		}
	}
}

func TestFailureDuringAFaultNamesNoReload(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	r := execute(t, scenarioByName(t, "added-cluster-hung"), managerByName(t, "naive"))
	require.Equal(t, record.Failed, r.Outcome, r.String())
	require.NotContains(t, r.String(), "after reload")
}

// The manager loses its lock in the first reload, but the check fails only several reloads later, when the time for a takeover is up. The
// report must still name the first reload.
func TestVacancyNamesTheReloadThatEndedTheLastClaim(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	s := scenarioByName(t, "owner-reloaded")
	s.Body = func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager()
		w.RequireOwner(alpha)
		w.Inject(fault.AddMember(alpha))
		for range 8 {
			w.Manage(w.Clusters()...)
			w.Sleep(w.Bounds().Takeover() / 2)
		}
	}
	r := execute(t, s, managerByName(t, "keeps-closed-client"))
	require.Contains(t, r.String(), "This began after reload 1,")
}
