package lanes

import "github.com/stormwatch/stormwatch/harness/report"

// addStaleness adds the staleness of a tenure, and what was allowed.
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

// stuckSpans returns the periods in which a view was stuck: it showed nothing new and became stale. Each begins with the first update that
// the view lacked, so that it is as long as the staleness that the verdict gives.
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
