package scenarios_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

var staleLeaderScenarios = []string{"hung-leader-disk", "leader-isolated"}

func TestProtectedLeavesAStaleLeader(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)
	for _, name := range staleLeaderScenarios {
		t.Run(name, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			s := scenarioByName(t, name)

			naive := execute(t, s, managerByName(t, "naive"))
			require.Contains(t, naive.FailedOracles(), "freshness", naive)

			protected := execute(t, s, managerByName(t, "protected"))
			require.Equal(t, record.Passed, protected.Outcome, protected)
		})
	}
}

func TestRemediesAreRecordedWhereTheyHelp(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)
	remedy := regexp.MustCompile(`Protect|HAProxy`)
	for _, c := range []struct{ scenario, want string }{
		{"hung-leader-disk", "protect haproxy"},
		{"leader-isolated", "protect haproxy"},
		{"two-members-blackholed", "protect haproxy"},
		{"advertised-address-unreachable", "protect haproxy"},
		{"half-open-connection", "protect"},
		{"one-watch-silent", ""},
		{"member-falls-silent", ""},
		{"watch-create-unanswered", ""},
		{"cluster-blackholed", ""},
		{"cluster-repointed", ""},
		{"hung-apply-of-the-others", ""},
	} {
		t.Run(c.scenario, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			s := scenarioByName(t, c.scenario)
			helps := c.want != ""

			naive := execute(t, s, managerByName(t, "naive"))
			advice := report.Problems([]*harness.Result{naive})
			require.Contains(t, advice, "\n   Fix: ")
			require.Equal(t, c.want, strings.Join(naive.Failed()[0].Remedies, " "), naive)
			require.Equal(t, strings.Contains(c.want, "haproxy"), strings.Contains(advice, "HAProxy"), advice)
			require.NotContains(t, advice, "Protect")
			require.NotRegexp(t, remedy, naive.String(), "a single line has only the fix in the client")

			protected := execute(t, s, managerByName(t, "protected"))
			require.Equal(t, helps, protected.Outcome == record.Passed, protected)
			require.NotRegexp(t, remedy, report.Problems([]*harness.Result{protected}))
		})
	}
}

func TestProtectedLeavesAStaleLeaderInRealTime(t *testing.T) {
	testutil.Long(t)
	besideWorkers(t)
	c := managerByName(t, "protected")
	for _, name := range staleLeaderScenarios {
		t.Run(name, func(t *testing.T) {
			s := scenarioByName(t, name)
			r := harness.Repeat(t, func() *harness.Result {
				return harness.Execute(t.Context(), embedded.Engine{}, s, c, harness.Options{Seed: 1, Dir: t.TempDir()})
			})
			require.Equal(t, record.Passed, r.Outcome, r)
		})
	}
}
