package check

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// This file implements the rule of [IdleTimeout] that the manager must end or report a watch that stays silent for the whole timeout.

// silentWatch is a period in which a member sent nothing on a watch.
type silentWatch struct {
	*manager
	watch  record.Watch
	period record.Silence
}

// missedTimeout returns a violation if a fault kept w silent for the whole idle timeout and the manager did not react in time. If the
// record is not precise enough to decide that, it returns the reason as untested instead.
func missedTimeout(m *manager, w record.Watch) (violations []violation, untested string) {
	for _, period := range silences(m, w) {
		if period.To-period.From < m.Timing.IdleTimeout {
			continue
		}

		violations, why := silentWatch{m, w, period}.judge()
		if len(violations) > 0 {
			return violations, ""
		}
		untested = cmp.Or(untested, why)
	}
	return nil, untested
}

// silences returns the periods in which the member sent nothing on w: every gap longer than half the idle timeout, and the period after the
// last response, however short.
func silences(m *manager, w record.Watch) []record.Silence {
	return append(slices.Clip(w.Silences), record.Silence{From: w.Last, To: m.Ended(w.Closed)})
}

func (s silentWatch) judge() (violations []violation, untested string) {
	start, mayHaveLeft := s.timerStart()
	timeout := start + s.Timing.IdleTimeout
	due := timeout + s.Bounds().IdleLate()
	wasGivenUp := s.hasEnded(due) && (mayHaveLeft || !s.hasBroken())
	if s.isReported(due) || wasGivenUp {
		return nil, ""
	}

	if !s.isSilencedAt(timeout) {
		watch := describeWatch(s.watch)
		if s.queueingDelay() > 0 && s.isSilencedAt(timeout-s.queueingDelay()) {
			return nil, fmt.Sprintf("whether its idle timeout fires in time: a delay leaves open when %s last responded", watch)
		}
		if s.outlastsDuringFault(due) {
			return nil, fmt.Sprintf("whether its idle timeout fires in time: %s was silent for %s, "+
				"but its member was not cut off when the timeout was due", watch, brief(s.period.To-s.period.From))
		}
		return nil, ""
	}

	// Once its stream has broken, the end of a watch leaves no trace. Only a manager that reports its timeouts can be judged then.
	reportsTimeouts := len(s.idleReports()) > 0
	if s.hasEnded(due) && !reportsTimeouts {
		return nil, fmt.Sprintf("whether it ends %s in time: its stream broke before the timeout was due", describeWatch(s.watch))
	}
	if s.hidesCancellation(due) && (mayHaveLeft || !reportsTimeouts) {
		return nil, fmt.Sprintf("whether it ends %s in time: that member was cut off, and the client's own traffic was not seen",
			describeWatch(s.watch))
	}
	return []violation{{rule: rule.MissedTimeout, cluster: s.watch.Cluster, at: due, excess: s.period.To - timeout, text: s.describe()}}, ""
}

// isSilencedAt reports whether a fault was still keeping the watch silent at timeout, the time when the timer should fire. It returns false
// in the cases that are too close to call: if the tenure ended before the report was due, or if the silence ended before then.
func (s silentWatch) isSilencedAt(timeout time.Duration) bool {
	due := timeout + s.Bounds().IdleLate()
	tenure, ok := s.TenureAt(s.watch.Cluster, s.period.From) // a program opens its first watch before its tenure
	if !ok || due >= s.Until(tenure) || s.period.To <= due {
		return false
	}

	silenced := disruption.Union(s.disruptionsOf(s.watch.Cluster).CutOff(s.watch.Member), silencingFaults(s.manager, s.watch.Cluster))
	return silenced.Overlaps(span{From: timeout, To: due})
}

// outlastsDuringFault reports whether the watch was still silent after the given time, and that time was within the tenure and during a
// fault on the cluster.
func (s silentWatch) outlastsDuringFault(at time.Duration) bool {
	tenure, ok := s.TenureAt(s.watch.Cluster, s.period.From)
	hadFault := slices.ContainsFunc(s.FaultsOn(s.watch.Cluster), func(f record.Fault) bool { return f.IsActive(at) })
	return ok && hadFault && at < min(s.period.To, s.Until(tenure))
}

// isReported reports whether the manager reported an idle timeout for this silence by due, or may have done so without the harness
// noticing.
func (s silentWatch) isReported(due time.Duration) bool {
	w, silence := s.watch, s.period
	if hasIdleReport(s.manager, w.Cluster, span{From: s.errorsCountFrom() - time.Nanosecond, To: due}) {
		return true
	}

	// Suppose that the manager has reported a timeout on this watch before, has kept the watch open, and still shows that error. If it now
	// sets an identical error, the harness sees no change. Assume that it did.
	timeout := due - s.Bounds().IdleLate()
	keepsWatch := hasIdleReport(s.manager, w.Cluster, span{From: w.Opened + s.Timing.IdleTimeout/2, To: silence.From})
	showsNothing := w.Closed != silence.To && !hasIdleReport(s.manager, w.Cluster, span{From: timeout, To: silence.To})
	return keepsWatch && showsNothing && showsIdleError(s.manager, w.Cluster, timeout)
}

// hasEnded reports whether the watch had ended by the time due. The answer must come from the manager's end of the connection, because a
// cancellation does not reach the member over a dead connection.
func (s silentWatch) hasEnded(due time.Duration) bool {
	return s.isTrafficSeen() && !slices.ContainsFunc(s.clientWatches(), func(own delivery.Watch) bool { return own.Closed > due })
}

// hasBroken reports whether the watch ended because its stream broke. That is no reaction of the manager: clientv3 hides the break from its
// caller, who keeps waiting.
func (s silentWatch) hasBroken() bool {
	return slices.ContainsFunc(s.clientWatches(), func(own delivery.Watch) bool {
		return !own.Cancelled && own.Closed > s.watch.Opened+s.Bounds().IdleLate()
	})
}

// hidesCancellation reports whether the manager could have cancelled the watch by the given time without leaving a trace in the record.
// That is possible if a fault cut the manager off from the member, and the harness did not observe the manager's end of the connection.
func (s silentWatch) hidesCancellation(by time.Duration) bool {
	cutsOff := func(f record.Fault) bool {
		overlaps := f.From <= by && s.watch.Opened <= s.Ended(f.To)
		isDeaf := f.Scope.Strands || f.Touches(s.watch.Cluster, s.watch.Member, record.Unreachable|record.Silent)
		return overlaps && isDeaf
	}
	return !s.isTrafficSeen() && slices.ContainsFunc(s.FaultsOn(s.watch.Cluster), cutsOff)
}

// hasIdleReport reports whether the manager reported an idle timeout during a period.
func hasIdleReport(m *manager, cluster string, during span) bool {
	return slices.ContainsFunc(m.Errors, func(e record.ViewError) bool {
		return e.Cluster == cluster && e.Idle > 0 && (spans{during}).Contains(e.At)
	})
}

// showsIdleError reports whether the view's current error at the given time was an idle timeout.
func showsIdleError(m *manager, cluster string, at time.Duration) bool {
	for _, e := range slices.Backward(m.Errors) {
		if e.Cluster == cluster && e.At <= at {
			cleared := e.Cleared > 0 && e.Cleared <= at
			return e.Idle > 0 && !cleared
		}
	}
	return false
}

// silencingFaults returns the periods of the faults that were active when the scenario called RequireIdleTimeout on the cluster. Such a
// fault is assumed to silence watches even if it affects no member. For example, it may be a failpoint in the manager's own code.
func silencingFaults(m *manager, cluster string) (during []span) {
	for _, e := range m.Scenario.Requirements {
		if e.Name != rule.IdleTimeoutRequired || e.Cluster != cluster {
			continue
		}
		for _, f := range m.FaultsOn(cluster) {
			if f.From <= e.At && e.At <= m.Ended(f.To) {
				during = append(during, span{From: f.From, To: m.Ended(f.To)})
			}
		}
	}
	return during
}

// describe returns the text of the violation, which says how late the timeout was reported, if it was.
func (s silentWatch) describe() string {
	m, w, silence := s.manager, s.watch, s.period
	timeout := brief(m.Timing.IdleTimeout)
	during := span{From: silence.From + m.Timing.IdleTimeout, To: silence.To + m.Bounds().IdleLate()}
	for _, e := range m.Errors {
		reported := e.Cluster == w.Cluster && e.Idle > 0
		if reported && (spans{during}).Contains(e.At) {
			return fmt.Sprintf("the manager reported %s only after %s of silence: its idle timeout of %s fired late",
				describeWatch(w), brief(e.At-silence.From), timeout)
		}
	}

	// The manager has reported a timeout before. It may have set an identical error late, which the record would not show.
	if hasIdleReport(m, w.Cluster, span{To: during.From}) {
		return fmt.Sprintf("its idle timeout of %s had fired before, but was not reported in time for %s, silent from %s to %s",
			timeout, describeWatch(w), record.Stamp(silence.From), record.Stamp(silence.To))
	}

	return fmt.Sprintf("the manager kept %s, silent from %s to %s: its idle timeout of %s fired late or never",
		describeWatch(w), record.Stamp(silence.From), record.Stamp(silence.To), timeout)
}

func describeWatch(w record.Watch) string {
	return fmt.Sprintf("the watch of %s on %s/%s", format.Value(w.Key), w.Cluster, w.Member)
}
