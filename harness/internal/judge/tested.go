package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// requireTested takes a pass back if the run has not tested the manager. It decides for scenarios, schedules and the lab:
//
//   - A built-in scenario that cannot affect this manager is skipped, because the user can do nothing about it.
//   - A schedule that the user wrote is not judged if it missed the manager, because the user can correct it.
//
// Whether a watch without updates takes a pass back depends on the known lines, so package rank decides that later.
func (j *Judgement) requireTested(r *record.Record) {
	passedOrSkipped := j.Outcome == record.Passed || j.Outcome == record.Skipped
	if !passedOrSkipped || len(j.Verdicts) == 0 || r.Trial != nil {
		return
	}

	if r.Scenario.SkipUntested {
		j.skipUntested(r)
	}
	if r.Scenario.MustHit {
		j.withhold(missReason(r))
	}
}

// withhold makes the run not judged, unless why is empty. A note with the same text is dropped, so that the reason is printed once.
func (j *Judgement) withhold(why string) {
	if why == "" {
		return
	}
	j.Outcome = record.NotJudged
	j.Cause = why
	j.Verdicts = slices.DeleteFunc(j.Verdicts, func(v record.Verdict) bool {
		return v.Outcome == record.Skipped && v.Evidence != "" && strings.Contains(why, v.Evidence)
	})
}

// skipUntested skips the run if the scenario has found that it tested nothing, or if no fault hit the manager directly.
func (j *Judgement) skipUntested(r *record.Record) {
	// A scenario's own reason for a skip is more specific than those below.
	if j.Outcome == record.Skipped && len(r.Scenario.Skips) > 0 {
		j.Cause = joinOnce(r.Scenario.Skips)
		return
	}

	if why := scenarioFoundNothing(r); why != "" {
		j.Outcome = record.Skipped
		j.Cause = why
		return
	}

	why := NothingTested(r)
	if why == "" {
		return
	}

	j.Outcome = record.Skipped
	j.Cause = why
	if !slices.ContainsFunc(j.Verdicts, func(v record.Verdict) bool { return v.Check == runstate.Impact.String() }) {
		j.Verdicts = append(j.Verdicts, record.Verdict{Check: runstate.Impact.String(), Outcome: record.Skipped, Evidence: why})
	}
}

// scenarioFoundNothing returns the first reason that the run itself has recorded for having tested nothing, or "".
func scenarioFoundNothing(r *record.Record) string {
	for _, result := range r.Requirements {
		if result.Check == runstate.Impact.String() {
			return result.Evidence
		}
	}
	return ""
}

// missReason returns what the user must change in a schedule that has not tested the manager, or "" if it has. A schedule has tested the
// manager if no step was left out, and one of its faults, if it has any, both hit the manager and lasted long enough.
func missReason(r *record.Record) string {
	if leftOut := leftOutVerdicts(r); len(leftOut) > 0 {
		return leftOut[0].Evidence + "; remove that step, or change its time or its target"
	}

	if !sawTraffic(r) {
		return "Stormwatch saw no request of the client, so it cannot tell what the client did; connect with the DialOptions of " +
			"the client's Target"
	}

	// A backup only prepares a restore.
	faults := slices.DeleteFunc(faultsAfterStart(r), func(f record.Fault) bool { return f.Name == "Backup" })
	if len(faults) == 0 {
		return ""
	}

	hits := slices.DeleteFunc(slices.Clone(faults), func(f record.Fault) bool { return !hasHit(r, f) })
	if len(hits) == 0 {
		why := cmp.Or(noImpactReason(r, faults[0]), "no request of the client matched it")
		return fmt.Sprintf("%s touched nothing: %s; choose a fault and a member that the client depends on, such as %s/watched",
			faults[0].Text, why, faults[0].Scope.Cluster)
	}

	recoveries := r.AllRecoveries("")
	if slices.ContainsFunc(hits, func(f record.Fault) bool { return shortReason(r, recoveries, f) == "" }) {
		return ""
	}
	return "no fault lasted long enough; not tested: " + shortReason(r, recoveries, hits[0])
}

// sawTraffic reports whether the harness has seen a manager use etcd. A controller does so through its API server.
func sawTraffic(r *record.Record) bool {
	return r.Kubernetes.IsReplica || len(r.Traffic)+len(r.Watches) > 0 || slices.ContainsFunc(r.Others, sawTraffic)
}

// hasHit reports whether a fault met something that a manager was using, directly or by way of the leader.
func hasHit(r *record.Record, f record.Fault) bool {
	if alwaysMissed(r, f.Text) {
		return false
	}
	return noImpactReason(r, f) == "" || hitsThroughLeader(r, f)
}

// alwaysMissed reports whether the fault with this text waited for a request in vain, each time that it was injected.
func alwaysMissed(r *record.Record, text string) bool {
	hits := 0
	for _, f := range r.Faults {
		if f.Text == text {
			hits++
		}
	}
	for _, result := range r.Requirements {
		if result.Missed == text {
			hits--
		}
	}
	return hits <= 0
}
