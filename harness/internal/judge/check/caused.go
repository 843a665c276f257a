package check

import (
	"math"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// The harness decides how often it probes a manager and how many updates it writes. The manager is not to blame for the etcd traffic that
// this causes, so this file estimates that traffic, and the gentleness check adds it to the manager's budget.

// maxPerUpdate is the largest number of dials or requests that can be attributed to one update. The cap keeps updates from excusing a busy
// loop.
const maxPerUpdate = 8

// causedTraffic returns, for each second, how much of the manager's traffic can be attributed to the harness's queries and updates. sent is
// the total for each second.
func (t *tenure) causedTraffic(what trafficKind, sent []int) []int {
	caused := make([]int, len(sent))
	copy(caused, t.perSecond(t.Prompted, what))
	// The budget for watches already allows one new watch per update, so updates must not be counted again.
	if what.Sending == delivery.Watches {
		return caused
	}
	own := make([]int, len(sent))
	for s := range sent {
		own[s] = sent[s] - caused[s]
	}
	updates := t.updatesPerSecond(len(sent))
	cost := t.updateCost(own, updates)
	// Each update earns a credit of cost, which the manager's traffic uses up, oldest first. The manager may react to an update late, so a
	// credit stays valid for one failover bound. No credit expires during a fault or a recovery, while the manager may be catching up.
	credit, oldest, keep := make([]float64, len(sent)), 0, int(t.Bounds().FailoverBound(1)/time.Second)
	for s := range sent {
		credit[s] = cost * float64(updates[s])
		if t.isCalm(second(s)) {
			oldest = max(oldest, s-keep)
		}
		left := float64(own[s])
		for oldest <= s && credit[oldest] <= left {
			left -= credit[oldest]
			oldest++
		}
		if oldest <= s {
			credit[oldest] -= left
			left = 0
		}
		caused[s] += own[s] - int(math.Ceil(left))
	}
	return caused
}

// updateCost returns how much traffic can be attributed to one update: twice the median that the manager sent per update in the seconds
// without a fault, up to maxPerUpdate. For example, a manager that normally does not dial after an update gets no extra dials.
func (t *tenure) updateCost(sent, updates []int) float64 {
	var ratios []float64
	for s, n := range updates {
		during := second(s)
		inTenure := t.From <= during.From && during.To <= t.To
		if n > 0 && inTenure && !t.faults.Overlaps(during) {
			ratios = append(ratios, float64(sent[s])/float64(n))
		}
	}
	if len(ratios) == 0 {
		return 1
	}
	slices.Sort(ratios)
	return min(2*ratios[(len(ratios)-1)/2], maxPerUpdate)
}

// updatesPerSecond counts the updates of the cluster by the second in which they began.
func (t *tenure) updatesPerSecond(seconds int) []int {
	counts := make([]int, seconds)
	for _, c := range t.Commits {
		if s := int(c.Begun / time.Second); c.Cluster == t.cluster && s < seconds {
			counts[s]++
		}
	}
	return counts
}

func second(s int) span {
	return span{From: time.Duration(s) * time.Second, To: time.Duration(s+1) * time.Second}
}
