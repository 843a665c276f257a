package lanes

import (
	"math"

	"github.com/stormwatch/stormwatch/harness/report"
)

// longFault is the longest fault, in milliseconds, whose start and end [Focus] both keeps in view.
const longFault = 40_000

// Focus returns the time range to zoom to when a run is opened, in milliseconds. The range starts shortly before the first fault. It
// extends past the reactions to that fault, the ends of short faults, and the first violation. ok is false if nothing happened, or if the
// range would cover most of the run.
func Focus(run report.Run) (from, to float64, ok bool) {
	s := sceneOf(run)
	from, to = math.Inf(1), math.Inf(-1)
	reach := func(at float64) { from, to = min(from, at), max(to, at) }
	for _, cl := range s.clusters {
		// react includes a reaction of a view or a lock holder, if it came within longFault after the cluster's first fault.
		react := func(at float64) {
			if len(cl.faults) > 0 && at > cl.faults[0].from && at < min(cl.faults[0].from+longFault, s.end) {
				reach(at)
			}
		}
		for _, m := range cl.managers {
			for _, o := range m.effects.outages {
				reach(min(o.to, o.from+longFault))
			}
			for _, d := range m.curve {
				if d.stale >= stuckThreshold/2 {
					react(d.at)
				}
			}
		}
		for _, t := range cl.locks {
			for _, row := range t.rows {
				for _, c := range row.claims {
					react(c.from)
					react(c.to)
				}
			}
		}
		for _, h := range cl.faults {
			reach(h.from)
			if h.to-h.from <= longFault {
				reach(h.to)
			}
		}
		// A violation may last until the end of the run, so include only its beginning.
		if len(cl.violations) > 0 {
			first := cl.violations[0]
			reach(first.from)
			reach(min(first.to, first.from+max(10_000, (first.from-from)/2)))
		}
	}
	for _, m := range s.marks {
		if !m.isRepeat {
			reach(m.at)
		}
	}
	if from > to {
		return 0, 0, false
	}
	margin := max(0.12*(to-from), 1500)
	from, to = max(0, from-margin), min(s.end, to+2*margin)
	return math.Floor(from), math.Ceil(to), to-from < 0.8*s.end
}
