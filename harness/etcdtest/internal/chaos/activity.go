package chaos

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/connectivity"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// openWatches returns their requests. A closed connection has none, even if its frozen client has not noticed. The caller holds r.mu.
func (r *Run) openWatches() (all []*message) {
	for _, w := range r.watchStreams {
		if w.conn.GetState() != connectivity.Shutdown {
			all = slices.AppendSeq(all, maps.Values(w.watches))
		}
	}
	return all
}

// WatchedKeys returns the first key of each open watch.
func (r *Run) WatchedKeys() (keys []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.openWatches() {
		keys = append(keys, cmp.Or(m.request.Keys.Key, "\x00"))
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// Activity returns an error if a watch is open, or if a client has used keys or leases since a time.
func (r *Run) Activity(since time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if open := r.openWatches(); len(open) > 0 {
		return fmt.Errorf("its %s is still open", open[0])
	}
	if m := r.traffic.lastUse; m != nil && m.event.at >= since.Sub(r.began) {
		return fmt.Errorf("it still sends %s", m)
	}
	return nil
}

// CountWatches returns how many watches a client has open, and the newest. With perRange, it is the most that have the same keys.
func (r *Run) CountWatches(number int, perRange bool) (count int, newest fmt.Stringer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	open := slices.DeleteFunc(r.openWatches(), func(m *message) bool { return m.number != number })
	slices.SortFunc(open, func(a, b *message) int { return a.event.index - b.event.index })

	counts := map[delivery.Range]int{}
	for _, m := range open {
		var group delivery.Range
		if perRange {
			group = m.request.Keys
		}
		counts[group]++
		if counts[group] >= count {
			count = counts[group]
			newest = m
		}
	}
	return count, newest
}

// CountRenewed returns how many live leases a client has renewed lately.
func (r *Run) CountRenewed(number int, within time.Duration) (count int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expireLeases()
	for _, l := range r.leases.live {
		if l.owner.number == number && l.renewed && time.Since(l.from) < within {
			count++
		}
	}
	return count
}
