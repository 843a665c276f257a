package delivery

import (
	"slices"
	"time"
)

// Watch is a watch as the client sees it, from its request on. Closed is [Never] while it is open.
type Watch struct {
	Range
	Requested, Closed time.Duration
	// Cancelled means that the manager ended the watch itself.
	Cancelled bool
	// Confirmed is when etcd's confirmation of the watch arrived, or when etcd later refused a watch of an empty range on the same stream.
	// It is zero until then.
	Confirmed time.Duration
	// Responses are the instants at which events or progress arrived.
	Responses []time.Duration
}

// BeginWatch records a request for a watch, and returns the watch's index in Watches.
func (l *Log) BeginWatch(keys Range) int {
	l.Watches = append(l.Watches, Watch{Range: keys, Requested: l.now, Closed: Never})
	return len(l.Watches) - 1
}

// RecordWatchResponse records that events or progress arrived on a watch.
func (l *Log) RecordWatchResponse(index int) {
	l.Watches[index].Responses = append(l.Watches[index].Responses, l.now)
}

// ConfirmWatch records that a confirmation arrived on a watch's stream.
func (l *Log) ConfirmWatch(index int) { l.Watches[index].Confirmed = l.now }

// EndWatch records that a watch has ended, or will not be created. Later calls for the same watch have no effect.
func (l *Log) EndWatch(index int) { l.Watches[index].Closed = min(l.Watches[index].Closed, l.now) }

// CancelWatch records that the client has ended a watch.
func (l *Log) CancelWatch(index int) {
	l.Watches[index].Cancelled = true
	l.EndWatch(index)
}

// SilentSince returns the time of the watch's last response before at. If there was none, it returns when the watch was requested.
func (w Watch) SilentSince(at time.Duration) time.Duration {
	before, _ := slices.BinarySearch(w.Responses, at)
	if before == 0 {
		return w.Requested
	}
	return w.Responses[before-1]
}

// IsReplaced reports whether, before the time at, w had ended and another watch of the same range had received a response since. Until such
// a response, the manager still sees w as silent, because clientv3 resumes a watch on a new stream without notifying its caller.
func (l *Log) IsReplaced(w Watch, at time.Duration) bool {
	return slices.ContainsFunc(l.Watches, func(other Watch) bool {
		if other.Range != w.Range {
			return false
		}
		next, _ := slices.BinarySearch(other.Responses, min(w.Closed, at)+1)
		return next < len(other.Responses) && other.Responses[next] < at
	})
}

// Silence is a period in which a watch got no response and the manager did not cancel it. The period continues if clientv3 resumes the
// watch on a new stream.
type Silence struct {
	Range
	From, To time.Duration
}

// Silences returns the silent periods of all watches, up to the time end. A broken stream does not end a silence, because clientv3 hides
// the break from its caller.
func (l *Log) Silences(end time.Duration) (all []Silence) {
	last := map[Range]int{} // the index of the silence that a broken stream has left open
	for _, w := range l.Watches {
		i, isResumed := last[w.Range]
		if !isResumed {
			i = len(all)
			all = append(all, Silence{Range: w.Range, From: w.Requested, To: end})
		}

		for _, at := range w.Responses {
			all[i].To = min(at, end)
			i = len(all)
			all = append(all, Silence{Range: w.Range, From: at, To: end})
		}

		delete(last, w.Range)
		switch {
		case w.Cancelled:
			all[i].To = min(w.Closed, end)
		case w.Closed != Never:
			last[w.Range] = i
		}
	}
	return all
}

// RecordOtherWrite records that a key was written that is not the workload's.
func (l *Log) RecordOtherWrite() { l.OtherWrites = append(l.OtherWrites, l.now) }

// HasOtherWrite reports whether a key outside the workload was written between from and to. After such a write, a watch that started at the
// cluster's next revision is no longer waiting for a future revision.
func (l *Log) HasOtherWrite(from, to time.Duration) bool {
	return l != nil && slices.ContainsFunc(l.OtherWrites, func(at time.Duration) bool { return from < at && at < to })
}

// HasQuietWatch reports whether some watch was still open after the time since, and has had no event on its keys from then on,
// up to the time until.
func (l *Log) HasQuietWatch(since, until time.Duration) bool {
	return slices.ContainsFunc(l.Watches, func(w Watch) bool {
		isEvent := func(u Update) bool {
			isInPeriod := since < u.At && u.At <= until
			return isInPeriod && u.Source == Event && w.Has(u.Key)
		}
		return w.Closed > since && !slices.ContainsFunc(l.Updates, isEvent)
	})
}
