package oracle

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/judge/evidence"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Leaks requires six things:
//
//   - Nothing is left of the manager after its Close, nor of a cluster after its removal.
//   - Its connections and goroutines do not grow with the rounds of a scenario that counts them.
//   - It stops calling a client within two minutes of closing it.
//   - Close returns within [bound.Bounds.Close].
//   - While the manager runs, it keeps no more watches of a key open at once than it declares, or than it had before the first fault: a
//     manager that moves to another member closes the watch that it leaves. Nor does their number keep growing while nothing is wrong.
//   - Neither leases without a key pile up, nor old values in the output of its probe.
//
// Only the last two rules apply to a separate process: it declares how long it may take to exit, and a killed process leaves its leases to
// expire.
//
// The evidence lists everything, since each item may have a different cause.
type Leaks struct{}

// Name is "leaks".
func (Leaks) Name() string { return "leaks" }

func (Leaks) needs(m *manager, w evidence.Wait) []evidence.Need {
	return append(m.watchNeeds(w), m.closedClientNeeds(w)...)
}

// judge lists what was left and compares how long Close took with its bound.
func (o Leaks) judge(m *manager) record.Verdict {
	var wrong []string
	var instants []time.Duration
	broken := "" // of the first item
	took := m.Ended(m.ManagerClosed) - m.ManagerClose
	wasClosed := !m.Outlives && m.ManagerClose >= 0
	if allowed := m.Bounds().Close(); wasClosed && (m.ManagerClosed < 0 || took > allowed) {
		what := "took " + formatUsage(took, allowed)
		broken = "slow close"
		if m.ManagerClosed < 0 {
			what = fmt.Sprintf("had not returned after %s, %s allowed", brief(2*allowed), brief(allowed))
			broken = rule.HungClose
		}
		if i := slices.IndexFunc(m.Left, isHungClose); i >= 0 {
			what += ": " + m.Left[i].What
		}
		var places []string
		for _, c := range m.Clusters { // Close waits for the slowest of them
			places = append(places, m.Places(c.Name, m.ManagerClose))
		}
		at := record.Stamp(m.ManagerClose)
		wrong = append(wrong, fmt.Sprintf("Close, called at %s, %s\nat %s %s%s", at, what, at, strings.Join(places, "; "),
			m.InForce(m.ManagerClose)))
		instants = append(instants, m.ManagerClose)
	}
	if calls, ok := m.lateClosedCalls(); ok {
		wrong = append(wrong, fmt.Sprintf("%s; that was at %s", calls, record.Stamp(calls.Closed)))
		broken = cmp.Or(broken, rule.ClosedClient)
		instants = append(instants, calls.Last)
	}
	list := func(find func(*tenure) []violation) (items []string) {
		for _, t := range m.tenures {
			for _, v := range find(t) {
				items = append(items, fmt.Sprintf("%s: %s\n%s", v.cluster, v.text, m.Situation(v.cluster, v.at)))
				broken, instants = cmp.Or(broken, v.rule), append(instants, v.at)
			}
		}
		return items
	}
	wrong = append(wrong, list((*tenure).tooManyWatches)...)
	var left, goroutines []string
	for _, l := range slices.DeleteFunc(slices.Clone(m.Left), isHungClose) {
		instants = append(instants, l.At)
		text := fmt.Sprintf("%s still there at %s, after %s", l.What, record.Stamp(l.At), l.After)
		if l.Goroutine {
			goroutines = append(goroutines, text)
		} else {
			broken, left = cmp.Or(broken, rule.LeftInCluster), append(left, text)
		}
	}
	slices.Sort(left)
	slices.Sort(goroutines)
	piles := list((*tenure).growth)
	// Goroutines come last: their stacks are long, and the other leftovers are what keeps them alive.
	broken, wrong = cmp.Or(broken, "goroutine left"), slices.Concat(wrong, left, piles, goroutines)
	switch {
	case len(wrong) > 0:
		return failed(o, broken, "", slices.Min(instants), "%s", strings.Join(wrong, "\n"))
	case m.ManagerClose < 0:
		return passed(o, "nothing left, the manager was never closed")
	case m.Outlives:
		return passed(o, "no watch left behind by a move to another member; a separate process is not checked for leftovers "+
			"in the clusters after the run")
	}
	return passed(o, "nothing left, Close took %s", formatUsage(took, m.Bounds().Close()))
}

// isHungClose reports whether a leftover is the call of Close itself. Its text then says where that waits.
func isHungClose(l record.Leftover) bool { return l.After == rule.HungClose }
