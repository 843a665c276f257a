package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Leaks requires that a manager releases what it no longer needs. The rules are:
//
//   - Nothing is left of the manager after its Close, nor of a cluster after the cluster is removed from the manager.
//   - In a scenario that repeats a fault and counts connections and goroutines, their numbers do not grow with each round.
//   - The manager stops calling an etcd client within two minutes of closing it.
//   - Close returns within [bound.Bounds.Close].
//   - The manager keeps no more watches of a key open at once than it declares, or than it had before the first fault. So when it moves
//     to another member, it must close the old watch. The number of watches also does not keep growing on a healthy cluster.
//   - The manager does not accumulate leases without keys, nor old values of a key in the output of its probe.
//
// Only the last two rules apply to a separate process. Such a process has its own limit on how long it may take to exit, and cannot revoke
// its leases if it is killed.
//
// A failed verdict lists every violation of its rule, because each may have a different cause.
type Leaks struct{}

// Name is "leaks".
func (Leaks) Name() string { return rule.Leaks }

func (Leaks) needs(m *manager, w Wait) []Need {
	return append(m.watchNeeds(w), m.closedClientNeeds(w)...)
}

// judge lists what was left and compares how long Close took with its bound.
func (o Leaks) judge(m *manager) []record.Verdict {
	var failures []record.Verdict
	for _, alike := range groupByRule(slices.Concat(m.lateClose(), m.closedClientCalls(), m.piles(), m.leftovers())) {
		at := alike[0].at
		var items []string
		for _, v := range alike {
			at = min(at, v.at)
			items = append(items, v.text)
		}
		v := failed(o, alike[0].rule, "", at, "%s", strings.Join(items, "\n"))
		v.Topic = alike[0].topic
		if v.Rule == rule.KeyLeft && !m.usedLeasedKeys() {
			v.Trigger = rule.UnleasedKey
		}
		failures = append(failures, v)
	}

	switch {
	case len(failures) > 0:
		return failures
	case m.ManagerClose < 0:
		return only(passed(o, "nothing left, the manager was never closed"))
	case m.Scenario.IgnoresClose:
		return only(passed(o, "nothing piled up; with StartsOnce, Close and its leftovers are not checked"))
	case m.Outlives:
		return only(passed(o, "no watch left behind by a move to another member; a separate process is not checked for leftovers "+
			"in the clusters after the run"))
	}
	return only(passed(o, "nothing left, Close took %s", formatUsage(m.closeTime(), m.Bounds().Close())))
}

// usedLeasedKeys reports whether the manager has put a key under a lease.
func (m *manager) usedLeasedKeys() bool {
	return slices.ContainsFunc(m.Clusters, func(c record.Cluster) bool {
		log := m.DeliveryLog(c.Name)
		return log != nil && log.UsesLeasedKeys
	})
}

// closeTime returns how long the manager's Close took, or how long it had been running at the end of the record if it never returned.
func (m *manager) closeTime() time.Duration { return m.Ended(m.ManagerClosed) - m.ManagerClose }

// lateClose returns a violation if Close took too long, or never returned.
func (m *manager) lateClose() []violation {
	allowed := m.Bounds().Close()
	wasClosed := !m.Outlives && !m.Scenario.IgnoresClose && m.ManagerClose >= 0
	hung := m.ManagerClosed < 0
	if !wasClosed || !hung && m.closeTime() <= allowed {
		return nil
	}

	v := violation{rule: rule.SlowClose, at: m.ManagerClose}
	what := "took " + formatUsage(m.closeTime(), allowed)
	if hung {
		v.rule = rule.HungClose
		what = fmt.Sprintf("had not returned after %s, %s allowed", brief(2*allowed), brief(allowed))
	}
	if i := slices.IndexFunc(m.Left, isHungClose); i >= 0 {
		what += ": " + m.Left[i].What
	}

	var places []string
	// Describe every cluster, because any of them may be the one that delayed Close.
	for _, c := range m.Clusters {
		places = append(places, m.Places(c.Name, v.at))
	}
	at := record.Stamp(v.at)
	v.text = fmt.Sprintf("Close, called at %s, %s\nat %s %s%s", at, what, at, strings.Join(places, "; "), m.DescribeActiveFaults(v.at))
	return []violation{v}
}

func (m *manager) closedClientCalls() []violation {
	calls, ok := m.lateClosedCalls()
	if !ok {
		return nil
	}

	text := fmt.Sprintf("%s; that was at %s", calls, record.Stamp(calls.Closed))
	return []violation{{rule: rule.ClosedClient, at: calls.Last, text: text}}
}

// piles returns a violation for each kind of resource that accumulated while the manager ran: watches, leases and old values.
func (m *manager) piles() (wrong []violation) {
	for _, t := range m.tenures {
		for _, v := range slices.Concat(t.tooManyWatches(), t.growth()) {
			v.text = fmt.Sprintf("%s: %s\n%s", v.cluster, v.text, m.Situation(v.cluster, v.at))
			wrong = append(wrong, v)
		}
	}
	return wrong
}

// leftovers returns a violation for each leaked resource. Goroutines come last, because their stacks are long, and because another leaked
// resource is usually what keeps them alive.
func (m *manager) leftovers() []violation {
	var others, goroutines []violation
	for _, l := range m.Left {
		text := fmt.Sprintf("%s still there at %s, after %s", l.What, record.Stamp(l.At), l.After)
		switch {
		case isHungClose(l):
		case l.Goroutine:
			goroutines = append(goroutines, violation{rule: rule.GoroutineLeft, at: l.At, text: text})
		default:
			others = append(others, violation{rule: cmp.Or(l.Rule, rule.LeftInCluster), at: l.At, text: text})
		}
	}

	byText := func(a, b violation) int { return cmp.Compare(a.text, b.text) }
	slices.SortFunc(others, byText)
	slices.SortFunc(goroutines, byText)
	return append(others, goroutines...)
}

// isHungClose reports whether the leftover is a call of Close that never returned. Its What then describes where the call is blocked.
func isHungClose(l record.Leftover) bool { return l.After == rule.HungClose }
