package oracle

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// judgeStaleness compares the staleness in every tenure with what is allowed: if isolation is set, only while other clusters have a fault
// and this one has none; else only at all other times. A stall that began while its own cluster was in trouble is no matter of isolation.
//
// An update that is not shown in time is one violation, however long it lasts. It is
// counted at the instant at which it first exceeds the limit.
//
// Between the points of the series staleness rises with time, so it is compared at the points and wherever the limit changes.
func judgeStaleness(m *manager, isolation bool) (all limitCheck) {
	for _, t := range m.tenures {
		for _, wait := range t.waits() {
			var one limitCheck
			one.add(t, wait, t.checkedLimit)
			all.add(t, wait, func(at time.Duration) (record.Limit, bool) {
				l, bounded := t.checkedLimit(at)
				if one.violations > 0 {
					at = one.longest.until
				}
				isForeign := t.otherFaults.Contains(at) && !t.faults.Contains(at)
				if one.violations > 0 {
					isForeign = isForeign && !t.disrupted.Contains(wait[0].origin)
				}
				return l, bounded && isForeign == isolation
			})
		}
	}
	return all
}

// waits groups the segments in which the view lacks the same update.
func (t *tenure) waits() (all [][]segment) {
	series := t.segments()
	for i, s := range series {
		if i > 0 && !s.flat && !series[i-1].flat && s.origin == series[i-1].origin {
			all[len(all)-1] = append(all[len(all)-1], s)
			continue
		}
		all = append(all, []segment{s})
	}
	return all
}

// segments returns the segments between the points of a series. If two points share an instant, the first is the end of the segment before
// that instant.
func segments(points []record.Point) (all []segment) {
	for i := 1; i < len(points); i++ {
		before, p := points[i-1], &points[i]
		if before.At == p.At {
			continue
		}
		s := segment{from: before.At, to: p.At, flat: p.Staleness == 0}
		if !s.flat {
			s.origin, s.what = p.At-p.Staleness, (*missingUpdate)(&p.Oldest)
		}
		all = append(all, s)
	}
	return all
}
