package delivery

import (
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
)

// Deliveries says when writes reached the processes that needed them. A process needs the writes to a range while it watches or polls it.
// It needs them afterwards too, unless it cancelled the watch while nothing was wrong, or the watch was a short one, such as one per task.
type Deliveries struct {
	log     *Log
	periods func() []periodEnd // one for each of Log.Follows
}

// periodEnd is what follows from the end of a FollowPeriod.
type periodEnd struct {
	age       time.Duration // how long the range had been followed by then while nothing was wrong, earlier periods included
	cancelled bool          // the process ended it while nothing was wrong
	stray     bool          // it is a read after the end of a poll, and no poll itself
	resume    bool          // the process has to follow the range again
}

// Deliveries returns the deliveries up to an instant. wrong returns when something was wrong, and is only called if a period has ended.
func (l *Log) Deliveries(end time.Duration, wrong func() trouble.Spans) Deliveries {
	return Deliveries{l, sync.OnceValue(func() []periodEnd { return l.periods(end, wrong()) })}
}

// reopenWindow is how soon a watch must follow a cancelled one to count as its continuation.
const reopenWindow = 2 * time.Second

// periods decides which ranges must be followed again. A poll that became overdue while nothing was wrong has ended, and a single later
// read does not restart it. A watch counts as short unless it lasted clearly longer than those that the client had ended by itself.
func (l *Log) periods(end time.Duration, disturbed trouble.Spans) []periodEnd {
	all := make([]periodEnd, len(l.Follows))
	var finished []int // the watches that the client has ended for good
	for i, f := range l.Follows {
		p := &all[i]
		for _, calm := range disturbed.Without(trouble.Span{From: f.From - f.Learning, To: min(f.To, end)}) {
			p.age += calm.Length()
		}
		p.cancelled = f.To <= end && !f.Lost && !disturbed.Contains(f.To+1) // a watch may end at the very instant at which a fault begins
		switch {
		case f.Next > 0 && f.Every > 0:
			all[f.Next] = periodEnd{age: p.age, stray: p.stray || p.cancelled}
		case f.Next > 0 && (!p.cancelled || l.Follows[f.Next].From-f.To <= reopenWindow):
			all[f.Next].age = p.age
		case p.cancelled && f.Every == 0 && end-f.To > reopenWindow:
			finished = append(finished, i)
		}
	}
	for i, f := range l.Follows {
		p := &all[i]
		p.resume = !p.cancelled && !p.stray && p.age > 0 && !slices.ContainsFunc(finished, func(other int) bool {
			return l.Follows[other].To <= f.To && p.age <= all[other].age*3/2+time.Second // not clearly longer
		})
	}
	return all
}

// First returns when a write, or a later one, first reached any process.
func (l *Log) First(w Write) time.Duration { return l.first(w, FollowPeriod{}, false) }

// HasSeen reports whether any process has learned of a write, if only from a list of keys.
func (l *Log) HasSeen(w Write) bool { return l.first(w, FollowPeriod{KeysOnly: true}, false) != Never }

// first returns when a write first reached the process of a period. Unless exact, the event of a later write counts too.
func (l *Log) first(w Write, f FollowPeriod, exact bool) time.Duration {
	for _, u := range l.Updates[sort.Search(len(l.Updates), func(i int) bool { return l.Updates[i].At >= w.Begun }):] {
		same := f.Process == u.Process || f.Process == 0 || u.Process == 0 || f.Heirs > 0 && u.Process >= f.Heirs
		covers := u.Revision == w.Revision || u.Revision > w.Revision && !(exact && u.Source == Event)
		if same && covers && (u.Source != KeysOnly || f.KeysOnly) && u.Has(w.Key) {
			return u.At
		}
	}
	return Never
}

// Arrival returns when a write, or a later one, had reached all processes that need it, and whether there are any.
func (d Deliveries) Arrival(w Write) (at time.Duration, followed bool) { return d.arrival(w, false) }

// Skipped reports whether a process that needed a write got the event of a later one instead. The write was then missing from one instant
// to another: until the process read the key again, or stopped following it.
func (d Deliveries) Skipped(w Write) (from, to time.Duration, skipped bool) {
	from, _ = d.arrival(w, false)
	to, _ = d.arrival(w, true)
	return from, to, from < to
}

func (d Deliveries) arrival(w Write, exact bool) (at time.Duration, followed bool) {
	follows := d.log.Follows
	for i, f := range follows {
		if w.Key == "" || !f.Has(w.Key) || f.From > w.Begun || f.Next > 0 && follows[f.Next].From <= w.Begun {
			continue
		}
		if f.Every > 0 && f.Learning == 0 && d.periods()[i].stray {
			continue
		}
		done := d.log.first(w, f, exact)
		for ; follows[i].To < done; i = follows[i].Next {
			if !d.periods()[i].resume {
				done = follows[i].To
			}
			if follows[i].Next == 0 {
				break
			}
		}
		at, followed = max(at, done), followed || done >= w.Begun
	}
	return at, followed
}

// StartAfter returns the first watch of a key that began after one of its writes, and so left it out.
func (l *Log) StartAfter(w Write) (Start, bool) {
	i := slices.IndexFunc(l.Starts, func(s Start) bool { return s.At >= w.Begun && s.Has(w.Key) && s.Revision > w.Revision })
	if i < 0 {
		return Start{}, false
	}
	return l.Starts[i], true
}

// IsProbe reports whether a delivery is the read of a single key or of only a first page, by a client that watches a range with that key.
// Such a read checks the watch, and the client need not show its result.
func (l *Log) IsProbe(u Update) bool {
	if u.Source == Event || u.End != "" && !l.isLonePage(u) {
		return false
	}
	return slices.ContainsFunc(l.Follows, func(f FollowPeriod) bool { return f.Every == 0 && f.End != "" && f.Has(u.Key) })
}

// isLonePage reports whether a limit has cut a read short, and the client has not gone on from there.
func (l *Log) isLonePage(u Update) bool {
	cutShort := len(u.End) > 1 && strings.HasSuffix(u.End, "\x00")
	return cutShort && !slices.ContainsFunc(l.Updates, func(next Update) bool {
		isLaterRange := next.Source != Event && next.End != "" && next.At >= u.At
		return isLaterRange && u.Key < next.Key && next.Key <= u.End
	})
}

// WithoutProbes returns a copy of the log that lacks those deliveries.
func (l *Log) WithoutProbes() *Log {
	without := *l
	without.Updates = slices.DeleteFunc(slices.Clone(l.Updates), l.IsProbe)
	return &without
}
