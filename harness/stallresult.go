package harness

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/judge"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/requirement"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file decides what is left of a result after a scheduling delay of the machine. stall.go detects such delays.

// applyStall adjusts r for a scheduling delay of the machine. A failure stands only if it happened before the delay, and the run is
// otherwise not judged. A pass stands unless the control client was starved.
func (r *Result) applyStall(stalled *StalledError) {
	r.Stalled = stalled
	switch {
	case r.Outcome == record.Failed && r.failedBeforeStall(stalled):
		r.addNote(fmt.Sprintf("judged only until %s, so it may have more problems: %v", record.Stamp(stalled.before.End), stalled))
		j := judge.Judgement{Outcome: r.Outcome, Verdicts: r.Verdicts}
		// Use the whole record here, because a scheduling delay does not change which Kubernetes objects the faults hit.
		j.TraceHits(r.Record)
		r.Verdicts = j.Verdicts
		return
	case r.Outcome == record.Failed:
		r.Cause = fmt.Sprintf("%v; without that, %s would have failed", stalled, strings.Join(r.FailedChecks(), ", "))
	case r.Outcome == record.NotJudged && !r.Usage:
		r.Cause = fmt.Sprintf("%s (%v)", r.Cause, stalled)
	case stalled.starved && !r.Usage:
		r.Cause = stalled.Error()
	default:
		return
	}
	r.withdraw(record.NotJudged, r.Cause)
}

// failedBeforeStall reports whether the run had already failed before the scheduling delay. If so, it replaces the verdicts in r with those
// for the record up to that point. The machine was probably slow even then, so the limits are extended by the length of the delay. The
// scenario's requirements are ignored, because they were judged during the run without that extension.
//
// The remaining failures get BeforeStall if the run would be not judged without them: it had other problems, or a starved control client.
func (r *Result) failedBeforeStall(stalled *StalledError) bool {
	before, then := stalled.before, *r
	before.Timing.Slack += stalled.Late
	for i := range before.Faults {
		// A zero bound is derived from the timing, whose Slack was already extended above.
		if a := &before.Faults[i].Bound; a.Recovery > 0 {
			a.Recovery += stalled.Late
		}
		if replaced := before.Faults[i].Replaced; replaced != nil && replaced.Recovery > 0 {
			extended := *replaced // the whole record shares the original
			extended.Recovery += stalled.Late
			before.Faults[i].Replaced = &extended
		}
	}
	before.Requirements = nil
	whole := r.Record.Scenario
	before.Scenario = requirement.Set{IgnoresClose: whole.IgnoresClose, Routines: whole.Routines, UnknownRoutine: whole.UnknownRoutine}
	// Keep all commits, because a view may have contained a write that was acknowledged only after the delay.
	before.Commits = r.Record.Commits
	then.judge(before, nil)
	then.Verdicts = slices.DeleteFunc(then.Verdicts, func(v record.Verdict) bool {
		return v.Outcome == record.Failed && v.At >= before.End
	})
	if then.Outcome != record.Failed || len(then.Failed()) == 0 {
		return false
	}
	hasLostFailure := slices.ContainsFunc(r.Failed(), func(v record.Verdict) bool { return !then.hasProblem(v) })
	for i, v := range then.Verdicts {
		then.Verdicts[i].BeforeStall = v.Outcome == record.Failed && (hasLostFailure || stalled.starved)
	}
	then.Record, then.Virtual = r.Record, r.Virtual
	then.Recovery, then.Bound, then.Waited = r.Recovery, r.Bound, r.Waited
	*r = then
	return true
}

// CheckStall returns an error if all of r's failures are known, but a scheduling delay has discarded later ones, which may be new.
func (r *Result) CheckStall() error {
	if !rank.IsKnown(r.Verdicts) || !r.hasDiscardedFailures() {
		return nil
	}
	return errors.New("judged only until the machine stalled: the failures before the stall are known, " +
		"but the later ones may be new, or caused by the stall; repeat the run on a less busy machine")
}

func (r *Result) hasDiscardedFailures() bool {
	isBeforeStall := func(v record.Verdict) bool { return v.BeforeStall }
	return slices.ContainsFunc(r.Verdicts, isBeforeStall) || slices.ContainsFunc(r.Trials, (*Result).hasDiscardedFailures)
}
