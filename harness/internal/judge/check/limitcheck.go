package check

import (
	"fmt"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// A segment is a straight piece of a graph of age over time. The age is how long an item, such as an update or a key, has been missing. At
// a time t in (from, to], the age is t - since.
type segment struct {
	from, to time.Duration
	since    time.Duration
	zero     bool         // nothing is missing, so the age is zero throughout
	what     fmt.Stringer // describes what is missing; nil if zero is set
	key      string       // the own key that is missing, or the prefix of the vacant lock
}

// A limitFunc returns the limit on the age at the given time, or false if there is none. Its result may change only at the boundaries of
// the tenure.
type limitFunc func(at time.Duration) (record.Limit, bool)

// A limitCheck compares how long items were missing with their limits, and accumulates the results over any number of tenures.
type limitCheck struct {
	checked    bool               // at least one age was compared with a limit
	violations int                // the number of items that were missing for too long
	periods    []record.Violation // for each violation, the period from exceeding the limit until the item was no longer missing
	closest    measurement        // the measurement with the highest ratio of age to limit
	worst      measurement        // the violation that exceeded its limit by the most
}

// A measurement is one comparison of an age with its limit. A violation is represented by the first measurement that exceeded the limit,
// extended with the fields that describe the violation as a whole.
type measurement struct {
	cluster    string
	from, to   time.Duration // for a violation, the whole period in which the item was missing
	at         time.Duration // for a violation, when the age first exceeded the limit
	measuredAt time.Duration // the end of the piece of the segment that was measured
	age        time.Duration // the age at measuredAt
	limit      record.Limit  // the limit at measuredAt
	excess     time.Duration // the age minus the limit; for a violation, the largest such difference
	worstLimit record.Limit  // for a violation, the limit of that excess; From is when the age first exceeded it
	what       fmt.Stringer
	key        string
}

func (r measurement) ratio() float64 { return float64(r.age) / float64(r.limit.Max) }

func (r measurement) formatLength() string { return r.formatDuration(r.to - r.from) }
func (r measurement) formatExcess() string { return r.formatDuration(r.excess) }

// formatDuration formats a duration precisely enough to show that the limit was exceeded.
func (r measurement) formatDuration(d time.Duration) string {
	if r.excess < time.Millisecond {
		return d.String()
	}
	return brief(d)
}

// add checks the segments of one missing item, which count as at most one violation. It splits each segment at the tenure's boundaries,
// where the limit may change. Within each piece the limit is constant and the age only grows, so it suffices to compare the two at the end.
func (lc *limitCheck) add(t *tenure, segments []segment, allowed limitFunc) {
	boundaries := t.boundaries
	var result measurement
	judge := func(s segment, during span) {
		found, ok := t.measure(s, during, allowed)
		if !ok {
			return
		}
		if !lc.checked || found.ratio() > lc.closest.ratio() {
			lc.checked, lc.closest = true, found
		}
		if found.excess <= result.excess {
			return
		}
		exceeded := max(during.From, s.since+found.limit.Max)
		if result.what == nil {
			result = found
			result.at = exceeded
		}
		if result.excess = found.excess; result.worstLimit.Max != found.limit.Max {
			result.worstLimit = record.Limit{From: exceeded, Max: found.limit.Max, Why: found.limit.Why}
		}
	}
	for _, s := range segments {
		for len(boundaries) > 0 && boundaries[0] <= s.from {
			boundaries = boundaries[1:]
		}
		from := s.from
		for _, boundary := range boundaries {
			if boundary >= s.to {
				break
			}
			judge(s, span{From: from, To: boundary})
			from = boundary
		}
		judge(s, span{From: from, To: s.to})
	}
	if result.what == nil {
		return
	}
	result.from, result.to = segments[0].since, segments[len(segments)-1].to
	lc.periods = append(lc.periods, record.Violation{Cluster: t.cluster, From: result.at, To: result.to})
	if lc.violations++; lc.violations == 1 || result.excess > lc.worst.excess {
		lc.worst = result
	}
}

// measure compares the age with the limit at the end of during, a piece of s in which the limit is constant. It returns false if the piece
// is empty or has no limit.
func (t *tenure) measure(s segment, during span, allowed limitFunc) (measurement, bool) {
	l, bounded := allowed(during.To)
	found := measurement{cluster: t.cluster, at: during.To, measuredAt: during.To, limit: l, what: s.what, key: s.key}
	if !s.zero {
		found.age = during.To - s.since
	}
	found.excess = found.age - l.Max
	return found, bounded && during.From < during.To
}

// evidence returns the text of a failed verdict, which describes the worst violation and its limit.
func (lc *limitCheck) evidence(m *manager) string {
	l := lc.worst
	if start := l.measuredAt - l.age; start > l.from {
		l.limit.Why += ", starting at " + record.Stamp(start) + ", when its time to recover had ended"
	}
	return fmt.Sprintf("%s: %s for %s, %s longer than allowed, from %s to %s (it had %s %s)\n%s%s",
		l.cluster, l.what, l.formatLength(), l.formatExcess(), record.Stamp(l.from), m.formatTime(l.to), brief(l.limit.Max), l.limit.Why,
		m.Situation(l.cluster, l.at), lc.countLine())
}

// countLine returns a line with the number of violations, if there were several.
func (lc *limitCheck) countLine() string {
	if lc.violations == 1 {
		return ""
	}
	return fmt.Sprintf("\nthis is the longest of %d violations", lc.violations)
}

// isEnd reports whether the manager is not judged beyond the given time.
func (m *manager) isEnd(at time.Duration) bool { return at >= m.Until(record.Tenure{To: -1}) }

// formatTime formats a time, and adds "the end" if the manager is not judged beyond that time.
func (m *manager) formatTime(at time.Duration) string {
	if m.isEnd(at) {
		return "the end at " + record.Stamp(at)
	}
	return record.Stamp(at)
}

// margin returns the text of a passed verdict, which says how close the run came to a violation.
func (lc *limitCheck) margin() string {
	return fmt.Sprintf("worst %s (%s)", formatUsage(lc.closest.age, lc.closest.limit.Max), lc.closest.cluster)
}

// marginWithUserLimit is like [limitCheck.margin]. If the limit that applied was higher than the user's limit, within, it also gives the
// reason. within is zero if the user set no limit.
func (lc *limitCheck) marginWithUserLimit(within time.Duration) string {
	closest := lc.closest
	if within == 0 || closest.limit.Max <= within {
		return lc.margin()
	}

	usage := formatUsage(closest.age, closest.limit.Max)
	return fmt.Sprintf("worst %s, which is more than your %s because %s (%s)", usage, brief(within), closest.limit.Why, closest.cluster)
}

// waitsForSameUpdate reports whether the view is stale in both segments, and has been stale since the same moment.
func (s segment) waitsForSameUpdate(other segment) bool {
	return !s.zero && !other.zero && s.since == other.since
}

// segmentsByUpdate splits the staleness curve into groups of consecutive segments in which the view is waiting for the same update.
func (t *tenure) segmentsByUpdate() [][]segment { return groupByUpdate(t.segments()) }

func groupByUpdate(series []segment) (all [][]segment) {
	for i, s := range series {
		if i > 0 && s.waitsForSameUpdate(series[i-1]) {
			all[len(all)-1] = append(all[len(all)-1], s)
			continue
		}
		all = append(all, []segment{s})
	}
	return all
}

// segments connects the points of a staleness curve with segments. Two points with the same time are a vertical drop, which needs no
// segment.
func segments(points []record.Point) (all []segment) {
	for i := 1; i < len(points); i++ {
		before, p := points[i-1], &points[i]
		if before.At == p.At {
			continue
		}
		s := segment{from: before.At, to: p.At, zero: p.Staleness == 0}
		if !s.zero {
			s.since, s.what = p.At-p.Staleness, (*missingUpdate)(&p.Oldest)
		}
		all = append(all, s)
	}
	return all
}
