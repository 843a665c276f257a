package delivery

import "time"

// reader is a process and a range that it watches or reads.
type reader struct {
	Range
	process  int
	keysOnly bool
}

// watchState counts a reader's open watches, and readState its reads. period is an index into Log.Follows.
type (
	watchState struct {
		open, most, period int
		ended              bool
	}
	readState struct {
		count, period      int
		first, last, every time.Duration
	}
)

// New returns an empty log.
func New() *Log {
	return &Log{
		watches: map[reader]*watchState{}, reads: map[reader]*readState{}, keys: map[string]*leasedKey{}, leases: map[int64]*lease{},
		used: map[string]int{}, shared: map[string]*sharedKey{}, streaks: map[int]streak{}, Listings: map[string][]Listing{},
	}
}

// Advance sets the instant of the next entries, and how many faults have begun by then. learning says that repeated reads are polls, since
// no fault can have caused them.
func (l *Log) Advance(now time.Duration, faults int, learning bool) {
	l.now, l.faults, l.learning = now, faults, learning
}

// SetProbing sets whether the harness is sending the client a request. Its reads may then serve that request, so they reveal no poll.
func (l *Log) SetProbing(on bool) { l.probing = on }

// RecordUse notes that the client dials a member, or sends it something.
func (l *Log) RecordUse(member string) {
	if l.used[member] < l.faults {
		l.Uses = append(l.Uses, Use{member, l.now})
	}
	l.used[member] = l.faults
}

// RecordDelivery records a delivery: a process has received the state of some keys as of a revision.
func (l *Log) RecordDelivery(process int, keys Range, revision int64, source Source) {
	l.Updates = append(l.Updates, Update{Range: keys, At: l.now, Process: process, Revision: revision, Source: source})
}

// RecordWatch notes that etcd has created a watch. It sets start.At.
func (l *Log) RecordWatch(process int, start Start) {
	l.Heard, start.At = l.now, l.now
	l.Starts = append(l.Starts, start)
	by := reader{Range: start.Range, process: process}
	w := l.watches[by]
	if w == nil {
		w = &watchState{}
		l.watches[by] = w
	} else if w.open == 0 {
		l.Follows[w.period].Next = len(l.Follows)
	}
	if w.open++; w.open == 1 {
		w.period, l.Follows = len(l.Follows), append(l.Follows, FollowPeriod{Range: start.Range, Process: process, From: l.now, To: Never})
	}
	if w.open > w.most {
		w.most, l.changed = w.open, l.now
	}
}

// RecordWatchEnd notes the end of a watch. lost says that etcd has cancelled it.
func (l *Log) RecordWatchEnd(process int, keys Range, lost bool) {
	w := l.watches[reader{Range: keys, process: process}]
	if w.open--; w.open > 0 {
		return
	}
	l.Follows[w.period].To, l.Follows[w.period].Lost = l.now, lost
	if !w.ended {
		w.ended, l.changed = true, l.now
	}
}

// RecordExit notes that a process is gone, and that the processes from heirs on take its place.
func (l *Log) RecordExit(process, heirs int) {
	for i, f := range l.Follows {
		if f.Process == process {
			l.Follows[i].Heirs = heirs
		}
	}
}

// A range is polled from its third read on. Reads within a burst count once, since clients often read several times while they start.
const (
	minPollReads = 3
	burstWindow  = 250 * time.Millisecond
)

// recordPoll notes a read of the current state of a range, which returned a page of it.
func (l *Log) recordPoll(process int, requested, page Range, source Source) {
	l.countRead(reader{requested, process, source == KeysOnly}, page)
	l.countRead(reader{requested, 0, source == KeysOnly}, page) // a script starts a new process for each poll
}

func (l *Log) countRead(by reader, page Range) {
	r := l.reads[by]
	overdue := r != nil && r.count >= minPollReads && l.Follows[r.period].To < l.now
	begin := func(learning time.Duration) {
		f := FollowPeriod{Process: by.process, From: l.now, Learning: learning, KeysOnly: by.keysOnly}
		r.period, l.Follows = len(l.Follows), append(l.Follows, f)
	}
	switch {
	case l.probing && (r == nil || r.count < minPollReads):
		return
	case r == nil:
		r = &readState{count: 1, first: l.now, last: l.now}
		l.reads[by] = r
	case overdue && l.learning: // that poll is over; it takes three reads to recognize another
		*r = readState{count: 1, first: l.now, last: l.now, every: max(r.every, l.now-r.last)}
	case overdue: // whether a fault has delayed it is for Deliveries to say
		l.Follows[r.period].Next = len(l.Follows)
		begin(0)
	case l.learning && l.now-r.last >= burstWindow:
		r.count, r.every, r.last = r.count+1, max(r.every, l.now-r.last), l.now
		if r.count == minPollReads {
			begin(l.now - r.first)
		}
	}
	if by.process == 0 && r.count < minPollReads && r.last == l.now {
		l.changed = l.now
	}
	if r.count >= minPollReads {
		f := &l.Follows[r.period]
		f.Range, f.Every, f.To = page, r.every, l.now+r.every*3/2+time.Second // before a view of that age would be too stale
	}
}

// Settled reports whether the client has done nothing new for a while: it has not watched, read or leased further keys, nor ended a watch
// for the first time. A poll that was just recognized must also have continued or ended, since a program may read thrice as it starts.
func (l *Log) Settled(quiet time.Duration) bool {
	for _, r := range l.reads {
		if r.count == minPollReads && l.Follows[r.period].To > l.now {
			return false
		}
	}
	return l.now-l.changed >= quiet
}
