package oracle

import (
	"math"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// The harness decides how often a manager is probed and how many updates it gets, so the traffic that these cause is added to its budget.

// maxPerUpdate is how much traffic of a kind one update can explain. A busy loop sends more.
const maxPerUpdate = 8

// causedTraffic returns, for each second, how much of what was sent is explained by the harness's prompts and updates.
func (t *tenure) causedTraffic(what trafficKind, sent []int) []int {
	caused := make([]int, len(sent))
	copy(caused, t.perSecond(t.Prompted, what))
	if what.Sending == record.Watches { // their budget has one for each update
		return caused
	}
	own := make([]int, len(sent))
	for s := range sent {
		own[s] = sent[s] - caused[s]
	}
	updates := t.updatesPerSecond(len(sent))
	cost := t.updateCost(own, updates)
	// Each update explains its cost once. The manager may get to it late: within T, or after a fault, when it catches up.
	credit, oldest, keep := make([]float64, len(sent)), 0, int(t.Bounds().Regain(1)/time.Second)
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

// updateCost returns how much traffic an update may cause: twice what the manager sends per update in a typical second without a fault. So
// a manager that keeps its connections gets no dials for updates, and its retries stand out as before.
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
