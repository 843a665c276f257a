package page

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// run is a run with what the page knows about it.
type run struct {
	*report.Run
	// ID names the run in the page's address. It is empty if the page leaves the run out.
	ID     string
	shrunk []shrunkCopy
}

// shrunkCopy is the execution of a schedule that a soak has shrunk. It explains a run, and does not count as one.
type shrunkCopy struct {
	*report.Run
	parsed schedule.Schedule
}

// foldShrunk returns the runs, each with the shrunk copies that follow it. A copy whose run is missing stands in for that run.
func foldShrunk(saved []report.Run) (runs []*run) {
	type key struct {
		manager string
		seed    uint64
	}
	failed := map[key]*run{}
	for i := range saved {
		r := &saved[i]
		k := key{r.Manager, r.Seed}
		if original := failed[k]; original != nil && r.Inevitable != nil {
			parsed, _ := schedule.Parse(r.Schedule) // without a schedule, the copy explains no failure, but can still be opened
			original.shrunk = append(original.shrunk, shrunkCopy{r, parsed})
			continue
		}
		runs = append(runs, &run{Run: r})
		if needsAttention(r.Outcome) {
			failed[k] = runs[len(runs)-1]
		}
	}
	return runs
}

// shrunkFor returns the copy that was shrunk for one of the run's failures.
func (r *run) shrunkFor(failure record.Verdict) (_ shrunkCopy, ok bool) {
	isSame := func(v record.Verdict) bool { return v.Outcome == record.Failed && rank.KeyOf(v) == rank.KeyOf(failure) }
	for _, c := range r.shrunk {
		if c.parsed.Run.Fails == failure.Check && slices.ContainsFunc(c.Verdicts, isSame) {
			return c, true
		}
	}
	return shrunkCopy{}, false
}

// failures returns the failed verdicts of a failed run. One that was shrunk has the command that runs its shrunk schedule.
func (r *run) failures() (list []record.Verdict) {
	for _, v := range r.Verdicts {
		if r.Outcome != record.Failed || v.Outcome != record.Failed {
			continue
		}
		if c, ok := r.shrunkFor(v); ok {
			v.Again = c.Again
		}
		list = append(list, v)
	}
	return list
}

// needsAttention reports whether a run or a check failed or could not be judged.
func needsAttention(o record.Outcome) bool { return o == record.Failed || o == record.NotJudged }

func (r *run) isKnown() bool { return r.Outcome == record.Failed && rank.IsKnown(r.Verdicts) }

// isDrawn reports whether the run has a schedule that a soak has drawn.
func (r *run) isDrawn() bool {
	parsed, err := schedule.Parse(r.Schedule)
	return err == nil && parsed.Generated && r.Scenario == soakScenario
}

// Verdict returns the run's outcome, or the status of its failures if none is new.
func (r *run) Verdict() string {
	if r.isKnown() {
		return rank.RunStatus(r.Verdicts)
	}
	return rank.OutcomeText(r.Outcome)
}

// Date returns when the run's command started, or "" for a run that an earlier release has saved.
func (r *run) Date() string {
	if r.Started.IsZero() {
		return ""
	}
	return r.Started.UTC().Format("2006-01-02 15:04 UTC")
}

// Steps returns the run's schedule on one line.
func (r *run) Steps() string {
	parsed, err := schedule.Parse(r.Schedule)
	if err != nil {
		return r.Schedule
	}
	return parsed.Line()
}

// groupByCause groups runs by what happened in them, the worst first.
func groupByCause(runs []*run) [][]*run {
	return rank.ByCause(runs, func(r *run) rank.Run { return rank.Run{Outcome: r.Outcome, Cause: r.Cause, Verdicts: r.Verdicts} })
}
