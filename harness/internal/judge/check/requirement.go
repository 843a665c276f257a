package check

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/requirement"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file judges the conditions that a scenario waits for: a recovery, an idle timeout, a view that stays fresh, and a leader
// that stays in place. Begin with [JudgeRequirement]. Each outcome is a pure function of the record up to the end of the wait. An unmet
// requirement never fails a run by itself; see [runstate.Missed].

// JudgeRequirement returns the outcome of a requirement. If an idle timeout has the outcome [record.Skipped], the evidence is a reason to
// skip the run. JudgeRequirement ignores entries that the view has dropped, because only the finished record, which [JudgeRequirements]
// uses, can prove a drop.
func JudgeRequirement(whole *record.Record, q requirement.Requirement) record.RequirementResult {
	return judgeRequirement(whole, q, false)
}

func judgeRequirement(whole *record.Record, q requirement.Requirement, dropsFacts bool) record.RequirementResult {
	r := recordFor(whole, q, dropsFacts)

	var e record.RequirementResult
	switch q.Name {
	case runstate.Recovery.String(), runstate.Measured.String():
		e = stopwatch(r, q).Line
	case runstate.Calm.String():
		e = calm(r, q)
	case runstate.Steady.String():
		e = judgeSteady(r, q)
	case runstate.IdleTimeoutReported.String():
		e = idleTimeout(r, q)
	}
	e.At = q.At
	return e
}

// recordFor returns the record as it was when the wait for q ended. dropsFacts selects whether dropped entries make the view stale.
func recordFor(whole *record.Record, q requirement.Requirement, dropsFacts bool) *record.Record {
	r := recordAt(whole, q)
	r.Scenario.IgnoresDroppedFacts = !dropsFacts
	if !dropsFacts {
		return r
	}

	// A deletion may be recorded seconds after it began, as for an expired lease or an unparsable value. Without it, a view that has
	// already removed the entry would seem to have dropped it.
	later := whole.Commits[len(r.Commits):]
	r.Commits = slices.Clip(r.Commits)
	for _, c := range later {
		if c.Value == "" && c.Begun <= q.At {
			r.Commits = append(r.Commits, c)
		}
	}
	return r
}

// JudgeRequirements judges every requirement again from the finished record. It returns a copy of r.Requirements with the new outcomes, and
// the reasons for which requirements skip the run.
func JudgeRequirements(r *record.Record) (checks []record.RequirementResult, skips []string) {
	checks = slices.Clone(r.Requirements)
	dropsFacts := len(r.Scenario.Requirements) > 0 && DropsFacts(r)
	for _, q := range r.Scenario.Requirements {
		e := judgeRequirement(r, q, dropsFacts)
		if IsSkip(e) {
			skips = append(skips, e.Evidence)
		}

		switch {
		case q.Check >= 0:
			checks[q.Check] = e
		case !IsSkip(e):
			checks = append(checks, e)
		}
	}
	return checks, skips
}

// DropsFacts reports whether a view dropped an entry that etcd still had, during the recovery from a fault. r must be the record of a
// finished run.
func DropsFacts(r *record.Record) bool {
	return slices.ContainsFunc(r.AllRecoveries(""), func(one disruption.Recovery) bool {
		return slices.ContainsFunc(one.Stalls, func(s disruption.Stall) bool { return s.Dropped })
	})
}

// IsSkip reports whether an outcome of [JudgeRequirement] means that the scenario does not apply to the manager.
func IsSkip(e record.RequirementResult) bool {
	return e.Check == runstate.IdleTimeoutReported.String() && e.Outcome == record.Skipped
}
