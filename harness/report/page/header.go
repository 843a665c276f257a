package page

import (
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/report/lanes"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/batch"
	"github.com/stormwatch/stormwatch/internal/format"
)

// summary returns the line below the page's heading. It has the terminal's counts or, for a single run, describes what happened.
func summary(runs []*run, problems []*rank.Problem[*run]) string {
	switch {
	case len(runs) == 0:
		return "No runs."
	case len(runs) > 1:
		return format.Plural(len(runs), "run", "runs") + ": " + batch.Counts(outcomesOf(runs)) + rank.Count(problems) + "."
	case runs[0].Job && runs[0].Outcome == record.Failed:
		return "" // the list of problems already describes a job's failure
	}
	return runs[0].sentence()
}

// sentence describes what happened in a run.
func (r *run) sentence() string {
	reruns := batch.SeedSummary{Outcome: r.Outcome, Seed: r.Seed, Runs: r.Runs, LaterRuns: r.LaterRuns}
	return strings.TrimSpace(lanes.Sentence(*r.Run) + " " + reruns.Note())
}

// outcomesOf converts runs to results with the fields that [batch.Counts] reads. A soak's terminal counts a run with only known
// failures as failed, so such a run is not marked as known.
func outcomesOf(runs []*run) (results []*harness.Result) {
	isSoak := slices.ContainsFunc(runs, (*run).isDrawn)
	for _, r := range runs {
		result := &harness.Result{Outcome: r.Outcome, Verdicts: r.Verdicts, Known: r.isKnown() && !isSoak}
		for _, trial := range r.Trials {
			result.Trials = append(result.Trials, &harness.Result{Outcome: trial.Outcome})
		}
		results = append(results, result)
	}
	return results
}

// dates returns when the runs were started, as one date or as the first and the last. It is empty if no run has a date.
func dates(runs []*run) string {
	dated := slices.DeleteFunc(slices.Clone(runs), func(r *run) bool { return r.Started.IsZero() })
	if len(dated) == 0 {
		return ""
	}
	byDate := func(a, b *run) int { return a.Started.Compare(b.Started) }
	ends := []string{slices.MinFunc(dated, byDate).Date(), slices.MaxFunc(dated, byDate).Date()}
	return strings.Join(slices.Compact(ends), " to ")
}

// leadingComment returns the leading comment of a schedule.
func leadingComment(schedule string) (text string) {
	for line := range strings.Lines(schedule) {
		if !strings.HasPrefix(line, "#") {
			break
		}
		text += strings.TrimPrefix(line, "#")
	}
	return strings.Join(strings.Fields(text), " ")
}
