package lanes

import "github.com/stormwatch/stormwatch/harness/report"

// addStaleness adds the staleness curve and the limits for one period in which the manager managed the cluster.
func (m *managerLanes) addStaleness(s report.Staleness) {
	for _, p := range s.Points {
		m.curve = append(m.curve, dot{p[0], p[1]})
	}
	for _, l := range s.Limits {
		m.limits = append(m.limits, limit{span: span{l.From, l.To}, any: l.Any, max: l.Max, why: l.Why})
	}
}

// stuckThreshold is how stale a view must become before it counts as stuck, in milliseconds.
const stuckThreshold = 1000

// stuckSpans returns the periods of at least stuckThreshold in which a view was stale and did not change. Each period begins at the first
// commit that the view lacked, and not at the view's last change, so that its length matches the staleness in the verdict.
func stuckSpans(changes []float64, curve []dot) (list []span) {
	if len(changes) == 0 || len(curve) == 0 {
		return nil
	}
	last := changes[0]
	for _, at := range append(changes[1:len(changes):len(changes)], curve[len(curve)-1].at) {
		stuck := span{max(last, at-staleAt(curve, at)), at}
		if stuck.length() >= stuckThreshold {
			list = append(list, stuck)
		}
		last = at
	}
	return list
}
