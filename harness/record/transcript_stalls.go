package record

import (
	"fmt"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
)

// stallLines say when each manager's views were staler than a calm cluster allows.
func (r *Record) stallLines() lines {
	l := r.ownStallLines()
	for _, other := range r.Others {
		for _, one := range other.ownStallLines() {
			l = append(l, one.of(other))
		}
	}
	return l
}

func (r *Record) ownStallLines() (l lines) {
	for _, t := range r.Tenures {
		if r.Unseen(t) || r.Until(t) < t.From {
			continue
		}

		var model trouble.Stall // the last stall that was no repeat
		for _, s := range r.viewHistory(t).stallsUntilCaughtUp() {
			// A new view lacks every update so far. That is no stall while it may still be starting, and their age is not the view's.
			isNewView := s.From == t.From
			if isNewView && s.To <= t.From+r.StartBound(t.Cluster) {
				continue
			}

			ended := s.To <= r.Until(t)
			isRepeat := ended && isAboutAsLong(s.Age, model.Age) && !r.faultChanged(model.From, s.From)
			if !isRepeat {
				model = s
			}

			add := func(at time.Duration, event, details string) {
				l.add(at, rankStall, t.Cluster, "", event+details)
				if isRepeat {
					l[len(l)-1].pattern = event
				}
			}
			add(s.From, "view stalled", "")
			if ended && isNewView {
				add(s.To, "view caught up", "")
			} else if ended {
				add(s.To, "view caught up", fmt.Sprintf(" after it was %s old", Stamp(s.Age)))
			}
		}
	}
	return l
}

// stallsUntilCaughtUp returns the stalls, each extended until the view has next shown an update that it lacked. A stall also ends when the
// steady-state limit rises, as it does while the control client is late too, but the view has not caught up then.
func (v viewHistory) stallsUntilCaughtUp() (stalls []trouble.Stall) {
	for _, s := range v.stalls {
		if !s.Dropped {
			i := sort.Search(len(v.points), func(i int) bool { return v.points[i].At >= s.To })
			for i = max(i, 1); i < len(v.points) && v.points[i].Staleness >= v.points[i-1].Staleness; i++ {
				s.Age = max(s.Age, v.points[i].Staleness)
			}
			s.To = math.MaxInt64
			if i < len(v.points) {
				s.To = v.points[i].At
			}
		}
		stalls = append(stalls, s)
	}
	return joinStalls(stalls)
}

// faultChanged reports whether a fault began or ended between two instants.
func (r *Record) faultChanged(from, to time.Duration) bool {
	between := func(at time.Duration) bool { return from < at && at <= to }
	return slices.ContainsFunc(r.Faults, func(f Fault) bool { return between(f.From) || between(f.To) })
}

// isAboutAsLong reports whether d differs from model by at most a quarter.
func isAboutAsLong(d, model time.Duration) bool { return (d - model).Abs() <= model/4 }
