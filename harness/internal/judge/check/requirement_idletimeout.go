package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/requirement"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// idleTimeout requires that the manager's idle timeout has fired, if a watch was silent for long enough.
func idleTimeout(r *record.Record, q requirement.Requirement) record.RequirementResult {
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
	case s.endedEarly && !reached:
		return verdict(record.Skipped, "the client ended its silent watch before its idle timeout of %v was due", timeout)
	case q.Repeated:
		return verdict(record.Skipped, "its idle timeout fired, but no later report was seen in time: either its timer is not set to "+
			"the same timeout again, or it repeats an equal error, which does not change its view")
	case s.isBusy && !reached && !s.ended:
		return verdict(record.Skipped, "the workload's updates kept the watches on %s busy, "+
			"so none was silent for the idle timeout of %v; call PauseLoad before the fault", q.Cluster, timeout)
	case s.moved && !reached:
		return verdict(record.Skipped, "the manager left the silent member before its idle timeout of %v", timeout)
	case s.moved || s.longest > timeout+r.Bounds().IdleLate():
		return verdict(runstate.Missed, "no idle timeout fired on %s after %s of silence; %s",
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

// HasTimedOut reports whether the manager's idle timeout has fired since the requirement began.
func HasTimedOut(r *record.Record, q requirement.Requirement) bool {
	s := silenceSince(r, q.Cluster, q.Since)
	return s.report != nil || s.endedWatch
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

// silence is what the manager's watches on a cluster have received since a fault began, and how the manager has reacted.
type silence struct {
	longest time.Duration // the longest time in which a watch got nothing
	ownKey  string        // a key that the manager both writes and watches, if any
	isBusy  bool          // the workload is not paused

	report     *record.ViewError // the first error that names an idle timeout
	moved      bool              // a watch went to another member
	ended      bool              // a watch has ended or moved
	endedWatch bool              // the manager ended a silent watch when its timeout was due
	endedEarly bool              // the manager ended a watch before that
	// overdue means that, within one silence of one watch, report came more than a timeout after the previous report.
	overdue bool
}

func silenceSince(r *record.Record, cluster string, since time.Duration) silence {
	s := silence{moved: len(r.Moved(cluster, since, r.End)) > 0}
	s.ended = s.moved
	s.isBusy = !slices.ContainsFunc(r.LoadPauses, func(rest record.LoadPause) bool { return rest.Cluster == cluster && rest.To < 0 })
	for _, c := range cancellations(viewWatches(r, cluster), span{From: since, To: r.End}) {
		s.endedWatch = s.endedWatch || c.isTimeout(r)
		s.endedEarly = s.endedEarly || c.timer < r.Timing.IdleTimeout
	}

	var previous time.Duration // the time of the last idle timeout that was reported before since
	for _, e := range r.Errors {
		switch {
		case e.Cluster != cluster:
		case e.At < since && e.Idle > 0:
			previous = e.At
		case e.At < since, e.Idle == 0:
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
