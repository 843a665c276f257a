package delivery

import "time"

// reader is a process and a range that it watches or reads.
type reader struct {
	Range
	process  int
	keysOnly bool
}

// watchState counts a reader's open watches, and readState counts its reads. In both types, period is an index into Log.Follows.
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
		liveLeases: map[int64]bool{},
		used:       map[string]int{}, shared: map[string]*sharedKey{}, streaks: map[int]streak{}, Listings: map[string][]Listing{},
		reached: map[string]int{},
	}
}

// Advance sets the log's clock, which timestamps the following entries, and the number of faults that have begun so far. While learning is
// true, repeated reads count as polling, because no fault can have caused them.
func (l *Log) Advance(now time.Duration, faults int, learning bool) {
	l.now, l.faults, l.learning = now, faults, learning
}

// SetProbing sets whether the harness is currently sending a probe request to the manager. The manager may read from etcd just to answer
// that request, so those reads do not help to recognize a poll.
func (l *Log) SetProbing(on bool) { l.probing = on }

// RecordUse records that the manager dials a member or sends it a message. Only the first use after each new fault is added to l.Uses.
func (l *Log) RecordUse(member string) {
	if l.used[member] < l.faults {
		l.Uses = append(l.Uses, Use{member, l.now})
	}
	l.used[member] = l.faults
}

// RecordMessage records that a message of the manager has reached a member's failpoint. Only the first one after each new fault is added
// to l.Messages.
func (l *Log) RecordMessage(member, point string) {
	key := member + "/" + point
	if l.reached[key] < l.faults {
		l.Messages = append(l.Messages, Message{member, point, l.now})
	}
	l.reached[key] = l.faults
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

// RecordWatchEnd records the end of a watch. lost means that etcd cancelled the watch, and the manager did not.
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

// RecordExit records that a process has exited. The processes whose numbers are heirs or higher take its place.
func (l *Log) RecordExit(process, heirs int) {
	for i, f := range l.Follows {
		if f.Process == process {
			l.Follows[i].Heirs = heirs
		}
	}
}

// A range counts as polled once it has been read minPollReads times. Reads within burstWindow of each other count as one, because clients
// often read several times while they start.
const (
	minPollReads = 3
	burstWindow  = 250 * time.Millisecond
)

// recordPoll counts a read of the current state of the range requested. page is the part of that range that the response covered.
func (l *Log) recordPoll(process int, requested, page Range, source Source) {
	l.countRead(reader{requested, process, source == KeysOnly}, page)
	// Count the read for process 0 (any process) too, because a script may start a new process for each poll.
	l.countRead(reader{requested, 0, source == KeysOnly}, page)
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
	case overdue && l.learning: // the earlier polling has ended, so start counting reads again
		*r = readState{count: 1, first: l.now, last: l.now, every: max(r.every, l.now-r.last)}
	case overdue: // Deliveries decides later whether a fault delayed this read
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
		// The next poll is overdue after 1.5 intervals plus a second, which is before a view of that age would be too stale.
		f.Range, f.Every, f.To = page, r.every, l.now+r.every*3/2+time.Second
	}
}

// Settled reports whether the manager has done nothing new for the duration quiet. New means watching, reading or leasing further keys, or
// ending a watch for the first time. A poll that was only just recognized must also have continued or ended, because a program may read a
// range three times while it starts.
func (l *Log) Settled(quiet time.Duration) bool {
	for _, r := range l.reads {
		if r.count == minPollReads && l.Follows[r.period].To > l.now {
			return false
		}
	}
	return l.now-l.changed >= quiet
}
