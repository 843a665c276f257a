package judge

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
	"github.com/stormwatch/stormwatch/harness/internal/model/requirement"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file finds what a run has not tested: faults that hit nothing that the manager was using, and parts of the manager that
// nothing exercised. Begin with [UntestedVerdicts].

// UntestedVerdicts returns a verdict for each thing that a run has not tested.
func UntestedVerdicts(rec *record.Record) []record.Verdict {
	return slices.Concat(
		noImpactVerdicts(rec), shortFaultVerdicts(rec), readOnlyVerdicts(rec), idleRangeVerdicts(rec), newMemberVerdicts(rec),
		leftOutVerdicts(rec),
	)
}

// leftOutVerdicts returns a verdict for each step of a schedule that was left out.
func leftOutVerdicts(rec *record.Record) (verdicts []record.Verdict) {
	for _, n := range rec.Notes {
		if n.LeftOut {
			verdicts = append(verdicts, record.Verdict{
				Check: "schedule", Outcome: record.Skipped, Rule: rule.Untested, Finding: rule.LeftOut, At: n.At,
				Evidence: "a step was left out: " + n.Text,
			})
		}
	}
	return verdicts
}

// readOnlyVerdicts returns a verdict that names the first fault during which a view had no update to miss, since etcd refused writes.
func readOnlyVerdicts(rec *record.Record) []record.Verdict {
	if len(rec.Kinds) == 0 {
		return nil
	}

	for _, f := range faultsAfterStart(rec) {
		cluster := f.Scope.Cluster
		end := rec.Ended(f.To)
		if hadCommit(rec, f) || !runstate.CanStall(f.Scope) {
			continue
		}

		for _, alarm := range rec.FaultsOn(cluster) {
			overlaps := alarm.From < end && f.From < rec.Ended(alarm.To)
			if alarm.Scope.ReadOnly && overlaps {
				why := fmt.Sprintf("failover, since %s stopped all writes during %s", alarm.Text, f.Text)
				return []record.Verdict{
					{Check: runstate.Recovery.String(), Outcome: record.Skipped, Rule: rule.Untested, Cluster: cluster, Evidence: why},
				}
			}
		}
	}
	return nil
}

// newMemberVerdicts returns a "not tested" verdict if all members of a cluster were replaced, but the manager got the new endpoints from
// reloads. Its own discovery of members was then not exercised.
func newMemberVerdicts(rec *record.Record) []record.Verdict {
	wasReplaced := func(change record.TargetChange) bool { return hasOnlyNewMembers(rec, change.Cluster) }
	if rec.Timing.Sync > 0 || !slices.ContainsFunc(rec.TargetChanges, wasReplaced) {
		return nil
	}

	const why = "finding new members: its Timing has no Sync, so reloads gave it their endpoints"
	return []record.Verdict{{Check: runstate.Apply.String(), Outcome: record.Skipped, Rule: rule.Untested, Evidence: why}}
}

// hasOnlyNewMembers reports whether every member that a cluster began with has left it.
func hasOnlyNewMembers(rec *record.Record, cluster string) bool {
	c, _ := rec.Cluster(cluster)
	initial := len(c.Members)
	for _, f := range rec.FaultsOn(cluster) {
		if f.Name == "AddMember" {
			initial--
		}
	}
	return initial > 0 && !slices.ContainsFunc(c.Members[:initial], func(m string) bool { return !slices.Contains(c.Gone, m) })
}

// NothingTested returns the reason why no fault hit a manager directly. It returns "" if a fault did, or if the run had no fault.
func NothingTested(rec *record.Record) string {
	faults := faultsAfterStart(rec)
	if len(faults) == 0 || slices.ContainsFunc(faults, func(f record.Fault) bool { return noImpactReason(rec, f) == "" }) {
		return ""
	}
	return fmt.Sprintf("%s tested nothing: %s", faults[0].Text, noImpactReason(rec, faults[0]))
}

// AllMissed reports whether a run had faults, and none of them hit a manager, not even by way of the leader.
func AllMissed(rec *record.Record) bool {
	throughLeader := func(f record.Fault) bool { return hitsThroughLeader(rec, f) }
	return NothingTested(rec) != "" && !slices.ContainsFunc(faultsAfterStart(rec), throughLeader)
}

// noImpactVerdicts returns a verdict that names the faults that touched nothing, if there are any.
func noImpactVerdicts(rec *record.Record) []record.Verdict {
	var idle []string
	for _, f := range faultsAfterStart(rec) {
		why := noImpactReason(rec, f)
		if why == "" || hitsThroughLeader(rec, f) {
			continue
		}

		text := f.Text + " touched nothing: " + why
		if !slices.Contains(idle, text) {
			idle = append(idle, text)
		}
	}

	if len(idle) == 0 {
		return nil
	}
	return []record.Verdict{{Check: runstate.Impact.String(), Outcome: record.Skipped, Evidence: strings.Join(idle, "; ")}}
}

// hitsThroughLeader reports whether a fault reaches the manager by way of the leader. A fault on the leader touches every client of its
// cluster, unless it affects only the leader's own clients.
func hitsThroughLeader(rec *record.Record, f record.Fault) bool {
	if faultkind.Of(f.Name).QuorumLoss == faultkind.NoMember || awaitedMessageInVain(rec, f) {
		return false
	}

	leader := rec.LeaderAt(f.Scope.Cluster, f.From)
	return slices.Contains(f.Hurt(), leader) && managedDuring(rec, f)
}

// shortFaultVerdicts returns a verdict that names the first fault that was too short to test availability.
func shortFaultVerdicts(rec *record.Record) []record.Verdict {
	for _, f := range faultsAfterStart(rec) {
		if why := tooShortForProbes(rec, f); why != "" {
			return []record.Verdict{{Check: runstate.Impact.String(), Outcome: record.Skipped, Evidence: why}}
		}
	}
	return nil
}

// tooShortForProbes returns why a fault was too short to test availability, or "" if it was not. A fault must last for the failover bound
// plus one full window of probes.
func tooShortForProbes(rec *record.Record, f record.Fault) string {
	if len(rec.Probes) == 0 || len(f.Hurt()) == 0 || faultkind.Of(f.Name).Is(faultkind.Once) {
		return ""
	}

	needed := rec.Bounds().FailoverBound(1) + (check.ProbeWindow-1)*check.ProbeInterval // from the first probe of a window to its last
	length := rec.Ended(f.To) - f.From
	unreadable := slices.ContainsFunc(rec.Losses, func(l record.Loss) bool { return l.From <= rec.Ended(f.To) && f.From <= l.To })
	if length >= needed || unreadable {
		return ""
	}

	advised := (needed + check.ProbeInterval + time.Second).Truncate(time.Second)
	return fmt.Sprintf("%s lasted %v, too short to test availability during it: that takes %v", f.Text, length.Round(time.Second), advised)
}

// faultsAfterStart returns the faults that had not ended before the manager started. It omits faults that are steps of a larger one, such
// as the single restarts of a rolling restart.
func faultsAfterStart(rec *record.Record) (faults []record.Fault) {
	// On an external cluster, the harness sees only that members fell silent, and knows nothing of the manager's traffic.
	if rec.Beside > 0 {
		return nil
	}
	if rec.ManagerStart < 0 {
		return nil
	}

	for i, f := range rec.Faults {
		isStep := slices.ContainsFunc(rec.Faults[:i], func(outer record.Fault) bool { return isStepOf(rec, f, outer) })
		if !isStep && rec.Ended(f.To) >= rec.ManagerStart {
			faults = append(faults, f)
		}
	}
	return faults
}

// isStepOf reports whether a fault is a part of one that began before it.
func isStepOf(rec *record.Record, f, outer record.Fault) bool {
	if !faultkind.Of(outer.Name).Is(faultkind.Once) || outer.Scope.Cluster != f.Scope.Cluster {
		return false
	}

	end := rec.Ended(outer.To)
	return f.From < end && rec.Ended(f.To) <= end
}

// noImpactReason returns the reason why a fault hit nothing that any manager was using, or "" if it hit something.
func noImpactReason(rec *record.Record, f record.Fault) string {
	if slices.ContainsFunc(rec.Others, func(other *record.Record) bool { return noImpactReason(other, f) == "" }) {
		return ""
	}

	kind := faultkind.Of(f.Name)
	// If f.On is set, the fault is aimed at particular members after all, as when a failpoint's path names one.
	namesOnlyCluster := strings.HasPrefix(kind.Arguments, "CLUSTER") && len(f.On) == 0
	hitsCluster := kind.Is(faultkind.Wide) || namesOnlyCluster
	members := strings.Join(f.Hurt(), ", ")

	switch {
	// A fault without a cluster hits the manager itself. A controller is affected through its API server.
	case f.Scope.Cluster == "" || rec.Kubernetes.IsReplica:
		return ""
	case !managedDuring(rec, f):
		return "the client was not using " + f.Scope.Cluster
	case kind.Is(faultkind.Leases) && !hadLease(rec, f):
		return "the client had no lease"
	// A cluster that refuses writes also has no updates for a client that watches or polls.
	case f.Scope.ReadOnly && !hadMessage(rec, f, isCall) && !hitsWatch(rec, f):
		return "the client sent no read or write, and had no watch"
	case hitsCluster || members == "":
		return ""
	case kind.Is(faultkind.Watches) && !hitsWatch(rec, f):
		return "the client had no watch on " + members
	case f.Name == "WithholdEvents" && !hadCommit(rec, f):
		return "no key changed, so there was no event to withhold"
	case awaitedMessageInVain(rec, f):
		return "no such message passed between the client and " + members
	case hitsWatch(rec, f) || hitsRequest(rec, f) || endsConnection(rec, f):
		return ""
	}
	return "the client was not using " + members
}

// hadCommit reports whether the workload changed a key in a fault's cluster during the fault.
func hadCommit(rec *record.Record, f record.Fault) bool {
	return slices.ContainsFunc(rec.Commits, func(c record.Commit) bool {
		return c.Cluster == f.Scope.Cluster && f.From < c.At && c.At < rec.Ended(f.To)
	})
}

// hadLease reports whether the manager had got a lease in a fault's cluster by the end of the fault.
func hadLease(rec *record.Record, f record.Fault) bool {
	return slices.ContainsFunc(rec.Leases, func(l record.Lease) bool { return l.Cluster == f.Scope.Cluster && l.At <= rec.Ended(f.To) })
}

// awaitedMessageInVain reports whether a fault acts on only one kind of message, and got no such message of the manager. An open watch or
// other requests do not make up for that: DropAnswer(m1, Put) does nothing to a client that only watches m1.
func awaitedMessageInVain(rec *record.Record, f record.Fault) bool {
	i := slices.IndexFunc(rec.Scenario.MessageFaults, func(m requirement.MessageFault) bool { return m.Text == f.Text })
	if i < 0 {
		return false
	}

	awaited := rec.Scenario.MessageFaults[i].Point
	return !hadMessage(rec, f, func(m delivery.Message) bool { return m.Point == awaited && slices.Contains(f.Hurt(), m.Member) })
}

// hadMessage reports whether a message of the manager that matches has reached a member of a fault's cluster during the fault.
func hadMessage(rec *record.Record, f record.Fault, matches func(delivery.Message) bool) bool {
	log := rec.DeliveryLog(f.Scope.Cluster)
	if log == nil {
		return false
	}
	return slices.ContainsFunc(log.Messages, func(m delivery.Message) bool { return isDuring(rec, f, m.At) && matches(m) })
}

// isCall reports whether a message is a unary call.
func isCall(m delivery.Message) bool {
	_, isUnary := point.Name(m.Point).Method()
	return isUnary
}

// hitsMember reports whether a fault targets a member. A fault that has no particular targets hits all members of its cluster.
func hitsMember(f record.Fault, cluster, member string) bool {
	targets := f.Hurt()
	return cluster == f.Scope.Cluster && (len(targets) == 0 || slices.Contains(targets, member))
}

func hitsWatch(rec *record.Record, f record.Fault) bool {
	return slices.ContainsFunc(rec.Watches, func(w record.Watch) bool {
		wasOpen := w.Opened <= rec.Ended(f.To) && f.From <= rec.Ended(w.Closed)
		return wasOpen && hitsMember(f, w.Cluster, w.Member)
	})
}

func hitsRequest(rec *record.Record, f record.Fault) bool {
	log := rec.DeliveryLog(f.Scope.Cluster)
	if log == nil {
		return false
	}

	return slices.ContainsFunc(log.Uses, func(u delivery.Use) bool {
		return isDuring(rec, f, u.At) && slices.Contains(f.Hurt(), u.Member)
	})
}

func endsConnection(rec *record.Record, f record.Fault) bool {
	return slices.ContainsFunc(rec.Connections, func(c delivery.Connection) bool {
		ended := c.Opened < f.From && isDuring(rec, f, c.Closed)
		return ended && hitsMember(f, c.Cluster, c.Member)
	})
}

func isDuring(rec *record.Record, f record.Fault, at time.Duration) bool {
	return f.From <= at && at <= rec.Ended(f.To)
}

// managedDuring reports whether the manager had a fault's cluster during the fault, or dialed it, as a program does while it starts.
func managedDuring(rec *record.Record, f record.Fault) bool {
	end := rec.Ended(f.To)
	managed := slices.ContainsFunc(rec.Tenures, func(t record.Tenure) bool {
		overlaps := t.From <= end && f.From <= rec.Until(t)
		return t.Cluster == f.Scope.Cluster && overlaps
	})
	if managed {
		return true
	}

	return slices.ContainsFunc(rec.Traffic, func(t delivery.Traffic) bool {
		at := time.Duration(t.Second) * time.Second
		overlaps := f.From < at+time.Second && at <= end
		dialed := t.Cluster == f.Scope.Cluster && t.Dials > 0
		return dialed && overlaps
	})
}
