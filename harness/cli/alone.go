package cli

import (
	"context"
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// One step of a schedule can hide a client's failure under another. So try and soak may rerun parts of a schedule that has not failed,
// such as each fault alone. Only the failure of such a rerun counts, and it takes the place of the whole schedule's result.

// markAlone adds to the result of a rerun which schedule has failed, so that the output shows it and the command that repeats it.
func markAlone(r *harness.Result, alone schedule.Schedule) {
	r.Schedule = alone.Line()
	for i, v := range r.Verdicts {
		if v.Outcome == record.Failed {
			r.Verdicts[i].Trial = r.Schedule
		}
	}
	r.Verdicts = append(r.Verdicts, runstate.NewNote("the whole schedule did not fail, so this is the result of a part of it"))
}

// wasExcused reports whether a run has passed only because the time allowed for a fault excused a violation.
func wasExcused(r *harness.Result) bool {
	return slices.ContainsFunc(r.Verdicts, func(v record.Verdict) bool { return v.Finding == rule.Excused })
}

// rerunAlone returns the result of a part of a run's schedule that fails alone, or nil. If the reruns are interrupted, the result is
// not judged. A run in real time is expensive, so there the parts are rerun only if a violation was excused.
func (b *batchRunner) rerunAlone(
	ctx context.Context, one run, r *harness.Result, execute func(runner.Spec) *harness.Result,
) *harness.Result {
	isWorthwhile := one.Engine.Kind == runner.Virtual || wasExcused(r)
	// A run that is not judged has verdicts if it was completed, as when its faults were too short. Such a fault can still hide a bug.
	isUntested := r.Outcome == record.NotJudged && len(r.Verdicts) > 0
	mayHideFailure := r.Outcome == record.Passed || isUntested
	if !b.rerunsFaults || !mayHideFailure || !isWorthwhile {
		return nil
	}

	whole, _ := schedule.Parse(one.Scenario.Schedule) // cannot fail, since the schedule has just been run
	for _, part := range whole.Parts() {
		one.Scenario = scheduleRef(part)
		result := execute(one.Spec)
		result.Scenario = one.scenario()
		b.markKnown(result)
		if result.Outcome != record.Failed {
			continue
		}

		b.compare(ctx, one, result, execute)
		if result.Outcome == record.Failed && !result.Known {
			markAlone(result, part)
			return result
		}
	}
	if ctx.Err() != nil {
		return harness.NotJudged(*r, runner.ErrInterrupted)
	}
	return nil
}
