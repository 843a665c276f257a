package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/requirement"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// idleTimeout requires that the manager has reported an idle timeout, if a watch was silent for long enough.
func idleTimeout(r *record.Record, q requirement.Requirement) record.RequirementResult {
	const addMethod = "if that is its idle timeout, give the error the method IdleTimeout() time.Duration, or set IdleUnreported"
	verdict := func(outcome record.Outcome, text string, args ...any) record.RequirementResult {
		return runstate.NewRequirement(runstate.IdleTimeoutReported, q.Cluster, outcome, text, args...)
	}

	timeout := r.Timing.IdleTimeout
	s := silenceSince(r, q.Cluster, q.Since)
	reached := s.longest >= timeout-r.Bounds().IdleLate()
	overdue := q.Repeated && s.overdue
	switch {
	case s.report != nil && !overdue:
		if silence, ok := SilenceBefore(r, *s.report); ok && IsTimeout(r, silence) {
			return verdict(record.Passed, "reported on %s after %s of silence, with %v declared", q.Cluster, record.Stamp(silence), timeout)
		}
		return verdict(record.Passed, "reported on %s", q.Cluster)
	case s.endedWatch:
		return verdict(record.Passed, "ended its silent watch on %s in time", q.Cluster)
	case q.Repeated:
		return verdict(record.Skipped, "its idle timeout fired, but no later report was seen in time: either its timer is not set to "+
			"the same timeout again, or it repeats an equal error, which does not change its view")
	case s.otherError != nil && reached && !r.Timing.IdleUnreported:
		return verdict(runstate.Missed, "after %s of silence the view of %s had the error %q; %s",
			record.Stamp(s.longest), q.Cluster, s.otherError.Text, addMethod)
	case s.isBusy && !reached && !s.ended:
		return verdict(record.Skipped, "the workload's updates kept the watches on %s busy, "+
			"so none was silent for the idle timeout of %v; call PauseLoad before the fault", q.Cluster, timeout)
	case s.otherError != nil && s.ended && !r.Timing.IdleUnreported:
		return verdict(record.Skipped, "the manager gave up its watch before its idle timeout of %v, with the error %q; %s",
			timeout, s.otherError.Text, addMethod)
	case s.moved && !reached:
		return verdict(record.Skipped, "the manager left the silent member before its idle timeout of %v", timeout)
	case s.moved || s.longest > timeout+r.Bounds().IdleLate():
		return verdict(runstate.Missed, "no view of %s reported an idle timeout after %s of silence; %s",
			q.Cluster, record.Stamp(s.longest), r.Situation(q.Cluster, r.End))
	case missesWatches(r, q):
		return verdict(record.Skipped, "the client had no watch on a member that %s hit", q.Fault.Text)
	case s.ownKey != "":
		return verdict(record.Skipped, "the client's own writes to %s keep its watch busy, so it is never silent for its idle timeout "+
			"of %v", format.Value(s.ownKey), timeout)
	}
	return verdict(record.Skipped, "no watch on %s was silent for the idle timeout of %v during %s", q.Cluster, timeout, q.Fault.Text)
}

// missesWatches reports whether the fault of a requirement hit members, and none of those served a watch.
func missesWatches(r *record.Record, q requirement.Requirement) bool {
	var hit []string
	for _, f := range r.FaultsOn(q.Cluster) {
		if f.IsActive(q.At) {
			hit = append(hit, f.Hurt()...)
		}
	}

	isHit := func(w record.Watch) bool {
		return w.Cluster == q.Cluster && r.Ended(w.Closed) >= q.Since && slices.Contains(hit, w.Member)
	}
	return len(hit) > 0 && !slices.ContainsFunc(r.Watches, isHit)
}

// Reaction returns whether the manager has so far reported an idle timeout, and whether it has moved a watch to another member.
func Reaction(r *record.Record, q requirement.Requirement) (reported, moved bool) {
	s := silenceSince(r, q.Cluster, q.Since)
	return s.report != nil || s.endedWatch, s.moved
}

// SilenceBefore returns how long a watch had been silent when the manager's idle timeout was reported. A report does not name its watch, so
// SilenceBefore picks the silence whose length is closest to the reported timeout. It returns false if no watch was open.
func SilenceBefore(r *record.Record, report record.ViewError) (time.Duration, bool) {
	// This is the earliest time at which the timer can have fired. A response between then and the report does not end the silence.
	fired := report.At - r.Bounds().IdleLate()
	var all []time.Duration
	if log := r.DeliveryLog(report.Cluster); log != nil {
		for _, w := range log.Watches {
			if w.Requested <= fired && fired <= w.Closed {
				all = append(all, report.At-w.SilentSince(fired), report.At-max(w.SilentSince(fired), w.Confirmed))
			}
		}
		for _, quiet := range log.Silences(r.End) { // these silences continue across reconnects
			if quiet.From <= fired && fired <= quiet.To {
				all = append(all, report.At-quiet.From)
			}
		}
	}

	for _, w := range r.Watches {
		for _, gap := range append(slices.Clip(w.Silences), record.Silence{From: w.Last, To: r.Ended(w.Closed)}) {
			if w.Cluster == report.Cluster && gap.From <= fired && fired <= gap.To {
				all = append(all, report.At-gap.From)
			}
		}
	}

	if len(all) == 0 {
		return 0, false
	}
	return slices.MinFunc(all, func(a, b time.Duration) int { return cmp.Compare((a - report.Idle).Abs(), (b - report.Idle).Abs()) }), true
}

// IsTimeout reports whether a silence is as long as the idle timeout, within the tolerance IdleLate. If it is not, although no rule rejects
// the report, then [SilenceBefore] has measured from the wrong start.
func IsTimeout(r *record.Record, silence time.Duration) bool {
	return (silence - r.Timing.IdleTimeout).Abs() <= r.Bounds().IdleLate()
}

// EndedSilentWatch reports whether a watch of key ended in the period during, after a silence of between half the idle timeout and the
// whole timeout. Half is enough because a coarse timer may fire that early. An empty key matches any watch.
func EndedSilentWatch(r *record.Record, cluster, key string, during disruption.Span) bool {
	late := r.Bounds().IdleLate()
	timedOut := func(of string, lastResponse, closed time.Duration) bool {
		isOfKey := (key == "" || key == of) && !r.IsLockWatch(record.Watch{Key: of})
		silence := closed - lastResponse
		inTime := r.Timing.IdleTimeout/2-late <= silence && silence <= r.Timing.IdleTimeout+late
		return isOfKey && inTime && disruption.Spans{during}.Contains(closed)
	}
	if slices.ContainsFunc(r.Watches, func(w record.Watch) bool { return w.Cluster == cluster && timedOut(w.Key, w.Last, w.Closed) }) {
		return true
	}

	// Also look at the manager's side, because a member does not see a watch end if the connection is dead.
	log := r.DeliveryLog(cluster)
	return log != nil && slices.ContainsFunc(log.Watches, func(w delivery.Watch) bool {
		return timedOut(w.Key, w.SilentSince(w.Closed), w.Closed)
	})
}

// silence is what the manager's watches on a cluster have received since a fault began, and how the manager has reacted.
type silence struct {
	longest time.Duration // the longest time in which a watch got nothing
	ownKey  string        // a key that the manager both writes and watches, if any
	isBusy  bool          // the workload is not paused

	report     *record.ViewError // the first error that names an idle timeout
	otherError *record.ViewError // the last other error
	moved      bool              // a watch went to another member
	ended      bool              // a watch has ended or moved
	endedWatch bool              // the manager cannot report timeouts, but ended a silent watch in time
	// overdue means that, within one silence of one watch, report came more than a timeout after the previous report.
	overdue bool
}

func silenceSince(r *record.Record, cluster string, since time.Duration) silence {
	s := silence{moved: len(r.Moved(cluster, since, r.End)) > 0}
	s.ended = s.moved
	s.isBusy = !slices.ContainsFunc(r.LoadPauses, func(rest record.LoadPause) bool { return rest.Cluster == cluster && rest.To < 0 })
	s.endedWatch = r.Timing.IdleUnreported && EndedSilentWatch(r, cluster, "", disruption.Span{From: since, To: r.End})

	var previous time.Duration // the time of the last idle timeout that was reported before since
	for _, e := range r.Errors {
		switch {
		case e.Cluster != cluster:
		case e.At < since && e.Idle > 0:
			previous = e.At
		case e.At < since:
		case e.Idle == 0:
			s.otherError = &e
		case s.report == nil:
			s.report = &e
		}
	}

	for _, w := range r.Watches {
		if w.Cluster != cluster || r.IsLockWatch(w) {
			continue
		}
		s.ended = s.ended || w.Closed >= since
		last := record.Silence{From: w.Last, To: r.Ended(w.Closed)}
		for _, gap := range append(slices.Clip(w.Silences), last) {
			if gap.To > since {
				s.longest = max(s.longest, gap.To-gap.From)
			}
			if s.report != nil && gap.From+r.Timing.IdleTimeout/2 < previous && s.report.At <= gap.To {
				s.overdue = s.report.At-previous > r.Timing.IdleTimeout+2*r.Bounds().IdleLate()
			}
		}
	}

	s.ownKey = keyChangedDuringPause(r, cluster)
	return s
}

// keyChangedDuringPause returns the key of the last watch event that the manager received during the current load pause, or "". Only
// managers write during a load pause, so a manager must have written that key.
func keyChangedDuringPause(r *record.Record, cluster string) string {
	log := r.DeliveryLog(cluster)
	pause := slices.IndexFunc(r.LoadPauses, func(rest record.LoadPause) bool { return rest.Cluster == cluster && rest.To < 0 })
	if log == nil || pause < 0 {
		return ""
	}

	quietFrom := r.LoadPauses[pause].From + r.Bounds().DeliveryTime()
	for _, u := range slices.Backward(log.Updates) {
		if u.At <= quietFrom {
			break
		}
		if u.Source == delivery.Event && u.At <= r.End {
			return u.Key
		}
	}
	return ""
}
