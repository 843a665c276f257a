package record

import (
	"cmp"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
)

// Recovered is how long a cluster's view took to recover from one change of one fault.
type Recovered struct {
	Cluster string
	// Fault is the kind of the fault, such as HangDisk. Healed means that the recovery is from its end and not from its start.
	Fault  string
	Healed bool
	// Bound names the limit: [Promised], the name in the fault's own plan, or T for [bound.Bounds.Regain].
	Bound string
	// At is the instant of the change.
	At time.Duration
	// Took is how long the view took to be fresh again, see [Record.Recovery]. It is negative if the view was not fresh again within
	// Allowed.
	Took, Allowed time.Duration
}

// Recoveries returns the recoveries of a run from the starts and ends of its faults, in the order of their instants. A recovery is left out
// if its length is unknown: the next change came before the view was fresh again, no client could read meanwhile, the manager had just been
// given the cluster, or several faults were in force.
func (r *Record) Recoveries() []Recovered {
	var all []Recovered
	for _, t := range r.Tenures {
		times := r.Trouble(t.Cluster)
		changes := r.changeTimes(t, times)
		if len(changes) == 0 {
			continue
		}

		start := r.startupSpan(t)
		points := r.Staleness(t)
		for _, at := range changes {
			active := slices.DeleteFunc(r.FaultsOn(t.Cluster), func(f Fault) bool { return !f.InForce(at) && f.To != at })
			if len(active) != 1 || at <= start.To || at >= r.Until(t) || active[0].From != at && active[0].To != at {
				continue
			}
			f, allowed := active[0], times.Changed[slices.IndexFunc(times.Changed,
				func(s trouble.Span) bool { return s.From == at })].Length()
			if took, known := r.measureRecovery(t, times, points, changes, at, allowed); known {
				all = append(all, Recovered{
					Cluster: t.Cluster, Fault: f.Name, Healed: f.To == at, Bound: cmp.Or(r.allowanceAt(f, at).Name, "T"),
					At: at, Took: took, Allowed: allowed,
				})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b Recovered) int { return cmp.Compare(a.At, b.At) })
	return all
}

// changeTimes returns the instants from which the view of a tenure's cluster may have to recover, in order.
func (r *Record) changeTimes(t Tenure, times trouble.Times) []time.Duration {
	var changes []time.Duration
	for _, one := range times.Changed {
		changes = append(changes, one.From)
	}
	slices.Sort(changes)
	return slices.Compact(changes)
}

// measureRecovery measures the recovery from a change, up to the next change or to the deadline, whichever is first. It is not known if the
// view was not fresh at the next change, or nothing was committed that it could have shown.
func (r *Record) measureRecovery(
	t Tenure, times trouble.Times, points []Point, changes []time.Duration, at, allowed time.Duration,
) (took time.Duration, known bool) {
	end := min(at+allowed, r.Until(t))
	if i, _ := slices.BinarySearch(changes, at+1); i < len(changes) {
		end = min(end, changes[i])
	}
	if slices.ContainsFunc(times.Unreadable, func(l trouble.Span) bool { return l.From < end && l.To > at }) {
		return 0, false
	}
	took, stale := r.recovery(times, at, pointsBetween(points, at, end))
	return took, took >= 0 || stale && end == at+allowed
}
