package record

import (
	"fmt"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
)

// stallLines returns the transcript lines for the manager's stalls: the periods in which a view exceeded the steady-state staleness limit.
func (r *Record) stallLines() (l lines) {
	for _, t := range r.Tenures {
		if r.Unseen(t) || r.Until(t) < t.From {
			continue
		}

		// model is the last stall that is printed in full. Later stalls of about the same length are folded as its repeats.
		var model disruption.Stall
		for _, s := range r.viewHistory(t).stallsUntilCaughtUp() {
			// A new view lacks all earlier updates. That is not a stall if the view catches up within the startup bound. Even if it takes
			// longer, the age of those updates is not printed, because they may be much older than the view.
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

// stallsUntilCaughtUp returns the view's stalls, each extended until the view next showed a missing update. The extension is needed because
// a stall also ends when the steady-state limit rises, as it does while the control client is delayed too. Printing "view caught up" at
// that time would be false.
func (v viewHistory) stallsUntilCaughtUp() (stalls []disruption.Stall) {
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
