package scenarios_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestRemediesAreRecordedWhereTheyHelp(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)
	for _, c := range []struct{ scenario, want string }{
		{"hung-leader-disk", "haproxy"},
		{"leader-isolated", "haproxy"},
		{"two-members-blackholed", "haproxy"},
		{"advertised-address-unreachable", "haproxy"},
		{"half-open-connection", ""},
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

			naive := execute(t, s, managerByName(t, "naive"))
			advice := report.Problems([]*harness.Result{naive})
			require.Contains(t, advice, "\n   Fix: ")
			require.Equal(t, c.want, strings.Join(naive.Failed()[0].Remedies, " "), naive)
			require.Equal(t, c.want != "", strings.Contains(advice, "HAProxy"), advice)
			require.NotContains(t, naive.String(), "HAProxy", "a single line has only the fix in the client")
		})
	}
}
