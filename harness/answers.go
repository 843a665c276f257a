package harness

import (
	"maps"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/harness/internal/model/clause"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// answers returns the value of [Result.Limits] for a run of the scenario under the user's limits.
func (r *Result) answers(s Scenario, c Candidate) (all []clause.Answer) {
	if s.isSeriesFor(c) {
		all = r.trialAnswers(c.Within)
	} else {
		all = check.Answers(r.Record, r.Failed())
	}
	for _, fault := range slices.Sorted(maps.Keys(c.Within.Of)) {
		limit := clause.Clause{Kind: clause.FaultLimit, Limit: format.Ms(c.Within.Of[fault]), Fault: fault}
		all = append(all, clause.Answer{Clause: limit, State: clause.NotTested})
	}

	// A limit has not been shown to hold if a failed run was judged only up to a scheduling delay, or if our own settings have helped.
	isPartial := r.Outcome == record.Failed && r.Stalled != nil
	isDoubtful := isPartial || r.hasReliedOnOurSettings()
	isJudged := r.Outcome == record.Passed || r.Outcome == record.Failed
	for i, a := range all {
		if !isJudged || isDoubtful && a.State == clause.Held {
			all[i] = clause.Answer{Clause: a.Clause, State: clause.NotTested}
		}
	}
	return all
}

// trialAnswers returns an answer for each trial that has recovered from its fault under a user limit, or has failed to. Each limit keeps
// only its worst answer, so a series of trials counts as one run.
func (r *Result) trialAnswers(limits Limits) (all []clause.Answer) {
	trials := r.Trials
	if len(trials) == 0 {
		trials = []*Result{r}
	}

	for _, one := range trials {
		if one.Bound == 0 {
			continue
		}
		a := clause.Answer{Clause: clause.Clause{Kind: clause.Retry, Limit: format.Ms(one.Bound)}, Took: format.Ms(one.Recovery)}
		for _, fault := range slices.Sorted(maps.Keys(limits.Of)) {
			if limits.Of[fault] == one.Bound && one.Bound != limits.Any {
				a.Fault = fault
			}
		}

		isLate := slices.ContainsFunc(one.Failed(), func(v record.Verdict) bool { return v.Rule == rule.NotBack })
		switch {
		case a.Fault == "" && one.Bound != limits.Any:
			continue
		case isLate:
			a.State = clause.Broken
			a.Took = format.Ms(max(one.Waited, one.Recovery))
			a.Unfinished = one.Recovery < 0
		case one.Outcome == record.Passed:
			a.State = clause.Held
		default:
			continue
		}
		all = append(all, a)
	}
	return clause.Worst(all)
}
