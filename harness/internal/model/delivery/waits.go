package delivery

import (
	"slices"
	"strings"
	"time"
)

// Wait is a call by the manager that failed or was not answered immediately. It is evidence that the manager tried to reach etcd. To is
// [Never] while the call is in progress.
type Wait struct {
	Method   string // in lower case, such as "range"; "watch" means the creation of a watch
	From, To time.Duration
	// Retried means that the client made the same kind of call again right after this one had failed.
	Failed, Retried bool
	// Member is the member that received the call, and Keys is the requested range. They are set only for a read of values or a failed
	// watch request, and only if the member is known.
	Member string
	Keys   Range

	id int
}

const (
	// atOnce is how soon a healthy member answers, and how soon a client that does not pause calls again.
	atOnce = 100 * time.Millisecond
	// A manager is in a busy loop if it keeps sending for loopTime without ever pausing for minPause. minPause is just below the shortest
	// common backoff.
	loopTime, minPause = 500 * time.Millisecond, 80 * time.Millisecond
)

// BeginCall notes that the client makes a call, and returns the number for EndCall.
func (l *Log) BeginCall(method string) (id int) {
	method = strings.ToLower(method)
	if w := l.lastFailure(method); w != nil && l.now-w.To <= atOnce {
		w.Retried = true
	}
	l.lastCall++
	l.Waits = append(l.Waits, Wait{Method: method, From: l.now, To: Never, id: l.lastCall})
	return l.lastCall
}

// EndCall records the end of a call. A call that succeeded immediately is removed from l.Waits. Of the calls that fail immediately, only
// one per second and method is kept.
func (l *Log) EndCall(id int, failed bool) {
	for i, w := range slices.Backward(l.Waits) {
		if w.id != id {
			continue
		}
		last := l.lastFailure(w.Method)
		if l.now-w.From <= atOnce && (!failed || last != nil && l.now-last.To < time.Second) {
			l.Waits = slices.Delete(l.Waits, i, i+1)
		} else {
			l.Waits[i].To, l.Waits[i].Failed = l.now, failed
		}
		return
	}
}

// RecordTarget notes the member and the keys of a call that is about to end.
func (l *Log) RecordTarget(id int, member string, keys Range) {
	for i, w := range slices.Backward(l.Waits) {
		if w.id == id {
			l.Waits[i].Member = member
			l.Waits[i].Keys = keys
			return
		}
	}
}

// lastFailure returns the last failed call of a method among the recent waits, or nil.
func (l *Log) lastFailure(method string) *Wait {
	const recent = 64
	for i := len(l.Waits) - 1; i >= max(0, len(l.Waits)-recent); i-- {
		if w := &l.Waits[i]; w.Failed && w.Method == method {
			return w
		}
	}
	return nil
}

// streak is a period in which a client sent without a pause.
type streak struct{ from, to time.Duration }

// RecordSend records that the manager sends one kind of traffic, and adds a [BusyLoop] mark if it has been doing so without a pause. held
// is how long the harness then delays the manager, which does not count as a pause.
func (l *Log) RecordSend(kind int, held time.Duration) {
	s, known := l.streaks[kind]
	if !known || l.now-s.to >= minPause {
		s.from = l.now
	}
	s.to = max(s.to, l.now+held)
	l.streaks[kind] = s
	if l.now-s.from >= loopTime {
		l.mark(BusyLoop(kind))
	}
}
