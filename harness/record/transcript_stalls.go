package record

import (
	"fmt"
	"slices"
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
		for _, s := range r.viewHistory(t).stalls {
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
			if ended {
				add(s.To, "view caught up", fmt.Sprintf(" after it was %s old", Stamp(s.Age)))
			}
		}
	}
	return l
}

// faultChanged reports whether a fault began or ended between two instants.
func (r *Record) faultChanged(from, to time.Duration) bool {
	between := func(at time.Duration) bool { return from < at && at <= to }
	return slices.ContainsFunc(r.Faults, func(f Fault) bool { return between(f.From) || between(f.To) })
}

// isAboutAsLong reports whether d differs from model by at most a quarter.
func isAboutAsLong(d, model time.Duration) bool { return (d - model).Abs() <= model/4 }
