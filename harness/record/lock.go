package record

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// Work is evidence that a program acted as the holder of its lock at some time between From and To. Either the program printed a line that
// matches --works, or the --leads command succeeded. Lines that come in quick succession are recorded once.
type Work struct {
	From, To time.Duration
	// Line is the line that the program printed. It is empty if the evidence is a successful run of the --leads command.
	Line string
}

// Lock is the key range of the lock that the programs under test compete for; see [Work]. The range is from Key up to End, or only Key if
// End is empty. The lock belongs to whoever has the oldest leased key in the range.
type Lock struct {
	Cluster, Key, End string
	// From is when the harness discovered the lock, and began to observe its keys.
	From time.Duration
}

func (l Lock) keys() delivery.Range { return delivery.Range{Key: l.Key, End: l.End} }

// String formats the lock's key range.
func (l Lock) String() string { return l.keys().String() }

// Turn is a period in which one key held [Run.Lock]. To is negative while the key still holds it. Manager is the number of the manager that
// was granted the key's lease, or zero if that is unknown.
type Turn struct {
	Key      string
	Manager  int
	From, To time.Duration
}

// Turns returns the successive holders of [Run.Lock] in chronological order, as derived from the keys in etcd.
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
		// The harness polls the keys. If one poll finds both this key and the key before it in the queue gone, this key may have held the
		// lock briefly in between, so it gets a turn.
		if !waits && from <= r.Ended(h.To)+r.Timing.Observe {
			turns = append(turns, Turn{Key: h.Key, Manager: grantee[h.Lease], From: min(from, r.Ended(h.To)), To: h.To})
		}
	}
	slices.SortStableFunc(turns, func(a, b Turn) int { return int(a.From - b.From) })
	return turns
}

// heldUntil returns when the manager lost the lock that it held at the given time, or [delivery.Never] if it still holds it. It returns at
// if the manager did not hold the lock then.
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
