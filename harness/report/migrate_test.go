package report

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// release4.jsonl holds runs that the fourth release wrote for two scenarios and two seeds, with the field "record" removed. These runs must
// still be grouped by their cause, which gives one group for each scenario.
func TestOldRunsKeepTheirGroups(t *testing.T) {
	f, err := os.Open("testdata/release4.jsonl")
	require.NoError(t, err)
	defer f.Close()
	runs, err := Read(f)
	require.NoError(t, err)
	var got [][]string
	for _, group := range rank.ByCause(runs, func(r Run) rank.Run { return rank.Run{Outcome: r.Outcome, Verdicts: r.Verdicts} }) {
		var names []string
		for _, r := range group {
			names = append(names, r.Scenario)
		}
		got = append(got, names)
	}
	require.ElementsMatch(t, [][]string{{"hung-leader-disk", "hung-leader-disk"}, {"member-frozen", "member-frozen"}}, got)
}

func TestOldEvidenceGetsARule(t *testing.T) {
	for _, c := range []struct{ check, evidence, want string }{
		{"load", "no member was silent or behind for more than 2s", rule.NoMember},
		{"load", "m2 was behind for 40s, no member answered for 5s", rule.SomeMembers},
		{"load", "each member was in trouble: m1 was silent for 5s", rule.EachMember},
		{"load", "no member answered for 5m0s", rule.AllAtOnce},
		{"load", "every kind was written in every cluster", ""},
		{"nothing lost", "3 views as committed; atomicity not checked: the manager reports no revision", rule.NoRevision},
		{"nothing lost", "3 views as committed", ""},
	} {
		run := Run{Engine: rank.External, Verdicts: []record.Verdict{{Check: c.check, Outcome: record.Passed, Evidence: c.evidence}}}
		run.migrate()
		require.Equal(t, c.want, run.Verdicts[0].Rule, c.evidence)
	}
}

func TestOldFailureGetsItsErrorAsTrigger(t *testing.T) {
	run := Run{Verdicts: []record.Verdict{{
		Check: "freshness", Outcome: record.Failed, Cluster: "alpha",
		Evidence: "the view of alpha was 9s old\nit began with the manager's error at 26.000s: etcdserver: no leader\nfrom 25.000s",
	}}}
	run.migrate()
	require.Equal(t, "the view of was old", run.Verdicts[0].Rule)
	require.Equal(t, "etcdserver no leader", run.Verdicts[0].Trigger)
}
