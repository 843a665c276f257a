package record

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// Work is a sign that a program acted as the holder of its lock, at some instant from From to To: a line of its output that is the holder's
// work, or a run of the command that says whether it leads. Lines that come in quick succession are recorded once.
type Work struct {
	From, To time.Duration
	// Line is the line that it printed. Empty: the command succeeded.
	Line string
}

// Work records a sign that the program acts as the holder of its lock.
func (r *Recorder) Work(w Work) {
	r.update(func(_ time.Duration, rec *Record) { rec.Work = append(rec.Work, w) })
}

// Lock is the lock of programs that are judged by their [Work]. Its holder has the oldest key under a lease from Key up to End. An empty
// End means Key alone.
type Lock struct {
	Cluster, Key, End string
	// From is when it was found. Its keys are observed from then on.
	From time.Duration
}

func (l Lock) keys() delivery.Range { return delivery.Range{Key: l.Key, End: l.End} }

// String names the lock's keys.
func (l Lock) String() string { return l.keys().String() }

// Lock sets [Run.Lock] and its From. The managers contend for no other lock.
func (r *Recorder) Lock(l Lock) {
	r.update(func(at time.Duration, rec *Record) {
		l.From = at
		rec.Lock, rec.Things = l, []string{l.Key}
	})
}

// Turn is a period in which a key held [Run.Lock]; To is negative while it lasts. Manager was granted the key's lease; zero if unknown.
type Turn struct {
	Key      string
	Manager  int
	From, To time.Duration
}

// Turns returns who has held [Run.Lock] according to etcd, in order.
func (r *Record) Turns() (turns []Turn) {
	grantee := map[int64]int{}
	for _, l := range r.Leases {
		if l.Cluster == r.Lock.Cluster {
			grantee[l.ID] = l.Manager
		}
	}
	keys := slices.DeleteFunc(slices.Clone(r.Holdings), func(h Holding) bool {
		return h.Cluster != r.Lock.Cluster || h.Lease == 0 || !r.Lock.keys().Has(h.Key)
	})
	for _, h := range keys {
		from, waits := h.From, false
		for _, older := range keys {
			if older.Created < h.Created && older.From < r.Ended(h.To) {
				from, waits = max(from, older.To), waits || older.To < 0
			}
		}
		// If a key and its predecessor were gone at the same look, it may have held the lock in between.
		if !waits && from <= r.Ended(h.To)+r.Timing.Observe {
			turns = append(turns, Turn{Key: h.Key, Manager: grantee[h.Lease], From: min(from, r.Ended(h.To)), To: h.To})
		}
	}
	slices.SortStableFunc(turns, func(a, b Turn) int { return int(a.From - b.From) })
	return turns
}

// heldUntil returns until when the manager held the lock from an instant on. That is the instant itself if it did not hold it then.
func (r *Record) heldUntil(turns []Turn, at time.Duration) time.Duration {
	for _, t := range turns {
		switch {
		case t.Manager != r.Manager || t.From > at:
		case t.To < 0:
			return delivery.Never
		case t.To > at:
			return t.To
		}
	}
	return at
}
