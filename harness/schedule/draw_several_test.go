package schedule

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
)

// staleCircumstances describes the cluster that gets a schedule's first fault on a watched member. The result says whether that cluster is
// not the first one, whether a reload has added or changed it, and whether another cluster is down meanwhile.
func staleCircumstances(s Schedule) map[string]bool {
	i := slices.IndexFunc(s.Steps, func(step Step) bool {
		inject, ok := step.Action.(Inject)
		if !ok {
			return false
		}
		m, _ := inject.Fault.Member()
		return m.Member == harness.RoleWatched
	})
	if i < 0 {
		return nil
	}
	stale := s.Steps[i]
	cluster := stale.Action.Clusters()[0]

	found := map[string]bool{"not first": cluster != s.Clusters[0].Name}
	removed, grown := false, false
	down := map[string]int{}
	for _, step := range s.Steps[:i] {
		concerned := slices.Contains(step.Action.Clusters(), cluster)
		switch a := step.Action.(type) {
		case Apply:
			found["added"] = removed && concerned
			found["changed"] = grown && concerned
			removed = removed || !concerned
		case Inject:
			grown = grown || concerned && a.Fault.Name() == "AddMember"
			if !concerned && step.At+step.For >= stale.At+stale.For {
				down[a.Clusters()[0]]++
			}
		}
	}
	found["other down"] = slices.ContainsFunc(s.Clusters, func(c harness.Spec) bool { return down[c.Name] == c.Members })
	return found
}

func TestFiftySeedsMakeEachKindOfClusterStale(t *testing.T) {
	for _, first := range []uint64{1, 1_000, 7_000_000, 261_230_601} {
		counts := map[string]int{}
		for seed := first; seed < first+50; seed++ {
			for name, holds := range staleCircumstances(Draw(seed, testSpace)) {
				if holds {
					counts[name]++
				}
			}
		}
		for _, name := range []string{"not first", "added", "changed", "other down"} {
			require.GreaterOrEqual(t, counts[name], 4, "%s, from seed %d", name, first)
		}
	}
}
