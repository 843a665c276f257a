package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has the rules for what a client leaves behind.

var ttlUnit = rules{
	broke(rule.LeftInCluster).when(renewedAsIfInMilliseconds, leftLeaseBehind).
		say(plainly("It renewed a lease as often as if its TTL were in milliseconds, " +
			"and left a lease that will not expire for a long time.")),
	broke(rule.AbsurdTTL),
}

func renewedAsIfInMilliseconds(f *failure) bool { return f.marked(delivery.TTLInMilliseconds) }

func leftLeaseBehind(f *failure) bool {
	return slices.ContainsFunc(f.Left, func(left record.Leftover) bool { _, ok := f.leftLease(left); return ok })
}

// marked reports whether any client's log has a mark.
func (f *failure) marked(what string) bool {
	return slices.ContainsFunc(f.all, func(m *record.Record) bool {
		return slices.ContainsFunc(m.Clusters, func(c record.Cluster) bool {
			log := m.DeliveryLog(c.Name)
			return log != nil && slices.ContainsFunc(log.Marks, func(mark delivery.Mark) bool { return mark.What == what })
		})
	})
}

var closeLeak = rules{broke(rule.LeftInCluster).unless(hadNotRecovered).say(findAvoidableLeftover)}

// hadNotRecovered holds for a client that may have been unable to clean up.
func hadNotRecovered(f *failure) bool { return f.unrecovered }

// findAvoidableLeftover looks for a lease or a connection. A key says nothing by itself: it stays after a revocation has failed.
func findAvoidableLeftover(f *failure) string {
	for _, left := range f.Left {
		if what := cmp.Or(f.leakedLease(left), f.leakedConnection(left.At)); what != "" && !left.Goroutine {
			return fmt.Sprintf("%s was still there at %s, after %s.", what, record.Stamp(left.At), left.After)
		}
	}
	return ""
}

// leftLease returns the lease that a leftover names.
func (f *failure) leftLease(left record.Leftover) (record.Lease, bool) {
	for _, l := range f.Leases {
		if left.What == delivery.LeaseName(l.ID, l.Cluster) {
			return l, true
		}
	}
	return record.Lease{}, false
}

// leakedLease describes a leftover if it is a lease. It is empty after a fault, when a client may have to leave its lease to expire.
func (f *failure) leakedLease(left record.Leftover) string {
	l, ok := f.leftLease(left)
	if !ok || f.marked(delivery.LongLease) || slices.ContainsFunc(f.Faults, func(fault record.Fault) bool {
		return fault.Scope.Cluster == l.Cluster && fault.From < l.Renewed+f.Timing.LeaseTTL && l.Renewed < f.Ended(fault.To)
	}) {
		return ""
	}
	return "Its " + left.What
}

// leakedConnection describes a connection that was open at an instant, to a cluster that the client did not have just before.
func (f *failure) leakedConnection(at time.Duration) string {
	for _, m := range f.all {
		for _, c := range m.Connections {
			if _, managed := m.TenureAt(c.Cluster, at-1); !managed && c.Opened <= at && at <= m.Ended(c.Closed) {
				return fmt.Sprintf("Its connection to %s/%s", c.Cluster, c.Member)
			}
		}
	}
	return ""
}
