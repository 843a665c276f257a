package runstate

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Requirement is something that a scenario requires of a manager, in addition to the checks.
type Requirement int

// The requirements.
const (
	Start Requirement = iota
	Recovery
	Fresh
	Calm
	Steady
	Owner
	Apply
	IdleTimeoutReported
	NoCrash
	Measured  // only records a recovery time, and never fails
	Impact    // the faults must hit something that the manager uses; if not, the run is skipped
	SecondRun // a job that is run again, and succeeds, has done its work
)

// Requirements holds the name of each [Requirement], as it appears in verdicts and in files of known failures.
var Requirements = [...]string{
	rule.Start, rule.Recovery, rule.Fresh, rule.Calm, rule.Steady, rule.Owner, rule.Apply,
	rule.IdleTimeoutRequired, rule.NoCrash,
	rule.Measured, rule.Impact, rule.SecondRun,
}

// ErrorRequirements are the names of the requirements whose evidence is an error of the client.
var ErrorRequirements = []string{Start.String(), Apply.String(), NoCrash.String()}

func (r Requirement) String() string { return Requirements[r] }

// defaultRules gives the Rule of a failed requirement, unless the caller sets another. The requirements that wait for a view have no entry,
// because a check reports those failures.
var defaultRules = map[Requirement]string{Start: rule.StartFailed, Apply: rule.ApplyFailed, NoCrash: rule.Crash, Owner: rule.Unclaimed}

// Missed is the outcome of a requirement whose wait timed out. It may end the scenario, but it does not fail the manager, which is left to
// the checks. If no check fails, the run is not judged.
const Missed record.Outcome = "missed"

// IsUnmet reports whether a requirement has failed or was missed.
func IsUnmet(e record.RequirementResult) bool {
	return e.Outcome == record.Failed || e.Outcome == Missed
}

// NewRequirement returns the record of a requirement and its outcome. cluster is empty if the requirement concerns no particular cluster.
func NewRequirement(of Requirement, cluster string, outcome record.Outcome, format string, args ...any) record.RequirementResult {
	v := record.Verdict{Check: of.String(), Outcome: outcome, Evidence: fmt.Sprintf(format, args...)}
	if outcome == record.Failed || outcome == Missed {
		v.Rule = defaultRules[of]
	}
	return record.RequirementResult{Cluster: cluster, Verdict: v}
}

// Crash returns a failed "no crash" verdict. by is rule.Crash or rule.BusyLoop. function names the user's function that is at fault, and is
// empty if that is unknown.
func Crash(by, function, evidence string) record.Verdict {
	v := record.Verdict{Check: NoCrash.String(), Outcome: record.Failed, Rule: by, Evidence: evidence}
	if function != "" {
		v.Finding = rule.Name(by) + " in " + function
	}
	return v
}

// IsCrash reports whether a failure is a crash or a busy loop.
func IsCrash(v record.Verdict) bool { return v.Rule == rule.Crash || v.Rule == rule.BusyLoop }

// IsFatalLoop reports whether a failure is a busy loop that ended the run, as opposed to one that the harness could slow down.
func IsFatalLoop(v record.Verdict) bool { return v.Rule == rule.BusyLoop && v.EndedRun }

// ShortFault returns a "not tested" note for a fault that was healed before the failover bound had passed, while a view was still stale. If
// canExtend is true, the note advises the user to keep the fault for longer.
func ShortFault(fault string, lasted, limit time.Duration, canExtend bool) record.RequirementResult {
	const margin = 5 * time.Second // covers the wait for the next update, and the steady-state limit
	advice := fmt.Sprintf("; keep the fault for %s", (limit + margin).Round(time.Second))
	e := NewRequirement(Recovery, "", record.Skipped,
		"failover, since %s ended after %s, before the failover bound of %s, while the view was still stalling%s",
		fault, lasted.Round(time.Second/10), limit.Round(time.Second/10), AdviceIf(canExtend, advice))
	e.Rule = rule.Untested
	e.Finding = rule.ShortFault
	return e
}

// AdviceIf returns advice only if the user can follow it. Go code, for example, has none of the flags of programs.
func AdviceIf(canFollow bool, advice string) string {
	if !canFollow {
		return ""
	}
	return advice
}

// QuotesError reports whether only the quoted error of the manager identifies a failure, because its rule is a general one such as
// rule.Crash. In records from older releases, such a failure has no rule.
func QuotesError(v record.Verdict) bool {
	isGeneral := slices.Contains([]string{"", rule.StartFailed, rule.ApplyFailed, rule.Crash}, v.Rule)
	return isGeneral && slices.Contains(ErrorRequirements, v.Check)
}

// SelfExitFault names the fault that is recorded when a program has exited by itself and will be restarted.
const SelfExitFault = "EndedByItself"

// NewNote returns an informational verdict, which describes what a run or its trials have covered.
func NewNote(text string) record.Verdict {
	return record.Verdict{Check: rule.Impact, Outcome: record.Skipped, Rule: rule.Note, Evidence: text}
}
