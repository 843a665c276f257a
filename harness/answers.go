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
		all = r.seriesAnswers()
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
	for i, a := range all {
		if !r.isJudged() || isDoubtful && a.State == clause.Held {
			all[i] = clause.Answer{Clause: a.Clause, State: clause.NotTested}
		}
	}
	return all
}

func (r *Result) isJudged() bool { return r.Outcome == record.Passed || r.Outcome == record.Failed }

// seriesAnswers returns the worst answers of the trials, so a series counts as one run.
func (r *Result) seriesAnswers() (all []clause.Answer) {
	if len(r.Trials) == 0 {
		return r.Limits
	}

	for _, one := range r.Trials {
		if one.isJudged() {
			all = append(all, one.Limits...)
		}
	}
	return clause.Worst(all)
}

// trialAnswers returns the answer of one trial, if it has recovered from its fault under a user limit, or has failed to.
func (r *Result) trialAnswers() []clause.Answer {
	if r.Bound == 0 || r.Record == nil || r.Record.Trial.UserLimit == 0 {
		return nil
	}

	t := r.Record.Trial
	a := clause.Answer{Clause: clause.Clause{Kind: clause.Retry, Limit: format.Ms(t.UserLimit), Fault: t.UserLimitOf}}
	if t.Bound() != t.UserLimit {
		a.Allowed = format.Ms(t.Bound())
	}
	switch {
	case slices.ContainsFunc(r.Failed(), func(v record.Verdict) bool { return v.Rule == rule.NotBack }):
		a.State = clause.Broken
		a.Took = format.Ms(max(r.Waited, r.Recovery))
		a.Unfinished = r.Recovery < 0
	case r.Outcome == record.Passed:
		a.State = clause.Held
		a.Took = format.Ms(t.Took(r.Record.End))
	default:
		return nil
	}
	return []clause.Answer{a}
}
