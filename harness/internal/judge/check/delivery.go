package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// followedRanges formats the key ranges that the manager followed in any cluster, for use in a verdict.
func (m *manager) followedRanges() string {
	var all []delivery.Range
	for cluster := range m.Deliveries {
		all = append(all, m.DeliveryLog(cluster).Followed()...)
	}
	return delivery.List(all)
}

// followsFrom reports whether the manager followed the key of any update that began at or after since.
func (m *manager) followsFrom(since time.Duration) bool {
	return slices.ContainsFunc(m.tenures, func(t *tenure) bool {
		reached := m.Arrivals(t.cluster)
		return slices.ContainsFunc(m.Commits, func(c record.Commit) bool {
			if c.Cluster != t.cluster || c.Begun < since || c.At > t.To {
				return false
			}
			_, followed := reached(c)
			return followed
		})
	})
}

// stoppedFollowing reports whether a manager without a view had stopped following keys by the first fault. That is the case if there were
// updates after that time, but the manager followed the key of none of them.
func (m *manager) stoppedFollowing() bool {
	if !m.Viewless || len(m.Kinds) == 0 || m.Manager > 1 {
		return false
	}
	disturbed, end := m.Disturbed(), m.Until(record.Tenure{To: -1})
	return slices.ContainsFunc(m.Commits, func(c record.Commit) bool { return c.Begun >= disturbed && c.At <= end }) &&
		!m.followsFrom(disturbed)
}

// refusedRequests returns a violation for each kind of request that etcd kept refusing while the cluster was healthy. It takes at least
// three refusals over at least a second, so that a manager can react to a refusal, for example by sending smaller batches.
func (m *manager) refusedRequests() (wrong []violation) {
	for _, c := range m.Clusters {
		if m.DeliveryLog(c.Name) == nil || len(m.DeliveryLog(c.Name).Refusals) == 0 {
			continue
		}
		excused := m.disruptionsOf(c.Name).Disrupted()
		left := slices.DeleteFunc(slices.Clone(m.DeliveryLog(c.Name).Refusals), func(r delivery.Refusal) bool {
			return excused.Contains(r.At + 1)
		})
		for len(left) > 0 {
			first, last, n := left[0], left[0], len(left)
			left = slices.DeleteFunc(left, func(r delivery.Refusal) bool {
				if r.Method == first.Method && r.Why == first.Why {
					last = r
				}
				return last == r
			})
			if n -= len(left); n >= 3 && last.At-first.At >= time.Second {
				wrong = append(wrong, violation{
					rule: rule.RefusedRequest, trigger: first.Why, cluster: c.Name, at: first.At, excess: last.At - first.At,
					text: fmt.Sprintf("etcd refused %d %s requests from %s to %s, while nothing was wrong: %s",
						n, first.Method, record.Stamp(first.At), record.Stamp(last.At), first.Why),
				})
			}
		}
	}
	return wrong
}
