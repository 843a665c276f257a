package flawed_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/fakes/flawed"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

// Listing an old bug as known must not hide a new bug that fails the same check. Each row gives a manager both bugs, and runs the scenario
// that proves the new one.
func TestKnownBugHidesNoNewOne(t *testing.T) {
	testutil.Long(t)
	for _, pair := range []struct{ old, added, line string }{
		{"deletes-prefix", "keeps-lost-lease", "lease-not-replaced"},
		{"grants-again", "serves-removed", "view-left"},
		{"grants-again", "revokes-in-turn", "slow-close"},
	} {
		t.Run(pair.old+"+"+pair.added, func(t *testing.T) {
			both := flawed.WithBoth(pair.old, pair.added)
			s, err := scenarios.Find(both.Proof)
			require.NoError(t, err)
			timing := bound.Production()
			if both.Late[both.Proof] == "" {
				timing = timing.Brief()
			}
			execute := func(c harness.Candidate, known string) *harness.Result {
				o := harness.Options{Seed: 1, Workload: both.Workloads[0].Name, Timing: &timing, Known: known}
				return harness.Execute(t.Context(), virtual.New(t, 1), s, c, o)
			}

			all := flawed.All()
			old := all[slices.IndexFunc(all, func(c harness.Candidate) bool { return c.Name == pair.old })]
			known := linesToAccept(execute(old, ""))
			require.NotEmpty(t, known)
			require.True(t, execute(old, known).Known, known)
			require.Contains(t, linesToAccept(execute(both, known)), pair.line)
		})
	}
}

func linesToAccept(r *harness.Result) string {
	_, lines, _ := strings.Cut(report.Problems([]*harness.Result{r}), "Options.Known:")
	return lines
}
