package problems

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// GateCounts returns the text that follows the verdict of a comparison with the baseline: how many problems there are, and how many runs
// passed. noun is the word for a run, such as "scenario".
func GateCounts(results []*harness.Result, noun string) string {
	all := rank.Problems(results, func(r *harness.Result) []record.Verdict {
		if rank.RunStatus(r.Verdicts) == rank.Undecided {
			return r.Failed()
		}
		return failures(r)
	})
	outcomes := map[record.Outcome]int{}
	for _, r := range results {
		outcomes[r.Outcome]++
	}

	total := format.Plural(len(results)-outcomes[record.Skipped], noun, noun+"s")
	count := strings.NewReplacer(";", ":", rank.Undecided, "undecided").Replace(rank.Count(all))
	text := fmt.Sprintf("%s. %d of %s passed", count, outcomes[record.Passed], total)
	isOld := func(p *Problem) bool {
		return slices.Contains([]string{rank.NoWorse, rank.Old, rank.Known}, rank.Status(p.Verdict))
	}
	if slices.ContainsFunc(all, isOld) {
		text += "; where one did not, an old problem can hide a new one"
	}
	if outcomes[record.Passed] > 0 || len(all) == 0 || rule.IsDifference(all[0].Verdict.Rule) {
		return text
	}

	first := all[0]
	// If even the first problem is old or doubtful, recommend the one that fails the most runs.
	if isOld(first) || rank.Status(first.Verdict) == rank.Doubtful {
		first = slices.MaxFunc(all, func(a, b *Problem) int { return NumRuns(a) - NumRuns(b) })
	}
	return fmt.Sprintf("%s. First fix “%s”", text, rank.FullName(first.Verdict))
}
