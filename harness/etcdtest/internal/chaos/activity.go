package chaos

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/connectivity"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// This file has the Observer's queries about the watches, leases and requests of the clients.

// openWatches returns the request that created each open watch. It leaves out the watches of closed connections, even if their clients have
// not noticed the closing. The caller holds o.run.mu.
func (o *Observer) openWatches() (all []*message) {
	for _, w := range o.run.watchStreams {
		if w.conn.GetState() != connectivity.Shutdown {
			all = slices.AppendSeq(all, maps.Values(w.watches))
		}
	}
	return all
}

// WatchedKeys returns the first key of each open watch.
func (o *Observer) WatchedKeys() (keys []string) {
	o.run.mu.Lock()
	defer o.run.mu.Unlock()
	for _, m := range o.openWatches() {
		keys = append(keys, cmp.Or(m.request.Keys.Key, "\x00"))
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// Activity returns an error if a watch is open, or if a client has used keys or leases since a time.
func (o *Observer) Activity(since time.Time) error {
	o.run.mu.Lock()
	defer o.run.mu.Unlock()
	if open := o.openWatches(); len(open) > 0 {
		return fmt.Errorf("its %s is still open", open[0])
	}
	if m := o.lastUse; m != nil && m.event.at >= since.Sub(o.run.began) {
		return fmt.Errorf("it still sends %s", m)
	}
	return nil
}

// CountWatches returns how many watches a client has open, and a description of the newest. If perRange is true, it counts only the largest
// set of watches that have the same key range.
func (o *Observer) CountWatches(number int, perRange bool) (count int, newest fmt.Stringer) {
	o.run.mu.Lock()
	defer o.run.mu.Unlock()
	open := slices.DeleteFunc(o.openWatches(), func(m *message) bool { return m.number != number })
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

// CountRenewed returns how many live leases a client has renewed during the last period of length within.
func (o *Observer) CountRenewed(number int, within time.Duration) (count int) {
	o.run.mu.Lock()
	defer o.run.mu.Unlock()
	o.run.expireLeases()
	for _, l := range o.run.leases.live {
		if l.owner.number == number && l.renewed && time.Since(l.from) < within {
			count++
		}
	}
	return count
}

// IsLive reports whether a lease has been granted or renewed within its TTL, and not revoked.
func (o *Observer) IsLive(c *harness.Cluster, id int64) bool {
	o.run.mu.Lock()
	defer o.run.mu.Unlock()
	o.run.expireLeases()
	_, isLive := o.run.leases.live[leaseID{c, id}]
	return isLive
}

// Flood describes the first request that was repeated FloodSize times without a pause. It returns "" if there was none.
func (o *Observer) Flood() string {
	o.run.mu.Lock()
	defer o.run.mu.Unlock()
	if floods := o.run.traffic.floods; len(floods) > 0 {
		return floods[0].Text
	}
	return ""
}
