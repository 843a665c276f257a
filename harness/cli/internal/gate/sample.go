package gate

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/internal/judge"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// sample is the result of one run of either build, with the field names of run --json.
type sample struct {
	Outcome      record.Outcome   `json:"outcome"`
	Cause        string           `json:"cause"`
	Schedule     string           `json:"schedule"`
	Verdicts     []record.Verdict `json:"verdicts"`
	MaxStaleness float64          `json:"max_staleness_ms"`
	Harm         *judge.Harm      `json:"harm"` // nil after a crash
	Trials       []sample         `json:"trials"`
}

// sampleOf converts a result of the current build to a sample. The failures of its trials appear only under Trials.
func sampleOf(r *harness.Result) sample {
	isOfTrial := func(v record.Verdict) bool { return v.Trial != r.Schedule }
	s := sample{
		Outcome: r.Outcome, Schedule: r.Schedule, Verdicts: slices.DeleteFunc(r.Failed(), isOfTrial),
		MaxStaleness: format.Ms(r.MaxStaleness), Harm: r.Harm,
	}
	for _, trial := range r.Trials {
		s.Trials = append(s.Trials, sampleOf(trial))
	}
	return s
}

// exits returns how often the client exited in the run, or in all its trials. The count is unknown if a crash has left no record.
func (s sample) exits() (count int, isKnown bool) {
	for _, one := range append([]sample{s}, s.Trials...) {
		if one.Harm != nil {
			count += one.Harm.Exits
			isKnown = hasVerdict(s.Outcome)
		}
	}
	return count, isKnown
}

func hasVerdict(o record.Outcome) bool { return o == record.Passed || o == record.Failed }

// isUntestedPass reports whether a scenario ran and passed its checks, and was then skipped because it had tested nothing.
func (s sample) isUntestedPass() bool {
	hasPassedCheck := slices.ContainsFunc(s.Verdicts, func(v record.Verdict) bool { return v.Outcome == record.Passed })
	return s.Outcome == record.Skipped && s.Schedule == "" && hasPassedCheck
}

// isUnjudged reports whether the run has no verdict, although it was not skipped.
func (s sample) isUnjudged() bool { return !hasVerdict(s.Outcome) && s.Outcome != record.Skipped }

// fails reports whether the run has failed a check.
func (s sample) fails(check string) bool {
	return slices.ContainsFunc(s.Verdicts, func(v record.Verdict) bool { return v.Outcome == record.Failed && v.Check == check })
}

// isCutShort reports whether a crash or a failed start may have kept the run from reaching its faults.
func (s sample) isCutShort() bool {
	return slices.ContainsFunc(s.Verdicts, func(v record.Verdict) bool {
		isPaced := v.Rule == rule.BusyLoop && !v.EndedRun
		isError := slices.Contains(runstate.ErrorRequirements, v.Check) && !isPaced
		return v.Outcome == record.Failed && (v.BeforeFault || isError)
	})
}

// endedBefore reports whether the run may have ended too early for the given failure to occur. That is the case if it failed before any
// fault, or crashed and left no record. It returns false if the given failure ended its own run at the same stage, since the two runs are
// then comparable.
func (s sample) endedBefore(failure record.Verdict) bool {
	return len(s.Trials) == 0 && slices.ContainsFunc(s.Verdicts, func(v record.Verdict) bool {
		// Only a crash loses the record, and with it Harm. A client that merely gives up with an error still has a record.
		lostRecord := s.Harm == nil && rank.MayHideFaults(v)
		isSameEnd := rank.MayHideFaults(failure) && failure.BeforeFault == v.BeforeFault
		endedEarly := v.BeforeFault || lostRecord
		return v.Outcome == record.Failed && endedEarly && !isSameEnd
	})
}

// hasFullHarm reports whether the run measured how long views were stale and keys were missing, and lasted through all its faults.
func (s sample) hasFullHarm() bool { return s.Harm != nil && !s.isCutShort() }

// needsReplayBuild reports whether a mutex or a busy loop has stopped virtual time in the run, or in one of its trials.
func (s sample) needsReplayBuild() bool {
	hasStopped := runner.IsStuck(s.Cause) || slices.ContainsFunc(s.Verdicts, runstate.IsFatalLoop)
	return hasStopped || slices.ContainsFunc(s.Trials, sample.needsReplayBuild)
}
