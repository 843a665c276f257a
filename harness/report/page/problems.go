package page

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/rank"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
)

// problem is a bug of a client. Seen lists its runs, if there are several to choose from.
type problem struct {
	rank.Description
	Seen string `json:"-"`
}

// problemsOf returns the problems of some runs, the worst first. It returns none if no failure has a diagnosis, as in older files.
func problemsOf(runs ...report.Run) []problem {
	list := []problem{}
	all := rank.Problems(runs, failures)
	if !slices.ContainsFunc(all, func(p *rank.Problem[report.Run]) bool { return p.Verdict.Diagnosis != "" }) {
		return list
	}
	severalManagers := slices.ContainsFunc(runs, func(r report.Run) bool { return r.Manager != runs[0].Manager })
	for _, p := range all {
		one := problem{Description: rank.Describe(p.Verdict)}
		if p.Verdict.Symptom == "" { // the run's verdicts have the rest
			one.Symptom = rank.Headline(one.Symptom)
		}
		if len(runs) > 1 {
			one.Seen = rank.Names(append([]report.Run{p.Worst}, p.Runs...), func(r report.Run) string {
				if severalManagers {
					return r.Scenario + " with " + r.Manager
				}
				return r.Scenario
			})
		}
		list = append(list, one)
	}
	return list
}

// failures returns the failed verdicts of a failed run.
func failures(r report.Run) (list []record.Verdict) {
	for _, v := range r.Verdicts {
		if r.Outcome == record.Failed && v.Outcome == record.Failed {
			v.Excess = 0 // it is not saved, and a saved run must give the same page
			list = append(list, v)
		}
	}
	return list
}
