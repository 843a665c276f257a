// Package promise measures recoveries against the limits that a user has set.
//
// Each start and end of a fault begins a period, which lasts until the next one. The limit does not decide which periods are measured, so a
// recovery that misses one limit misses every tighter one too.
package promise

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Recovery is a view's recovery from the start or the end of a fault that has a limit.
type Recovery struct {
	Cluster string
	// Fault is the kind of the fault. Healed means that the recovery is from its end.
	Fault  string
	Healed bool
	// Event names what the limit counts from, and From is its instant. The durations below count from there too.
	Event string
	From  time.Duration
	// Limit is the user's limit.
	Limit time.Duration
	// Took is how long the view took to be fresh again. It is negative if the view was not fresh after Waited.
	Took, Waited time.Duration
	// Control is how long the control client took, and Lag how much later a view that was as quick may have been observed.
	Control, Lag time.Duration
}

// IsLate reports whether the view missed the limit.
func (r Recovery) IsLate() bool { return r.Took < 0 || r.Took > r.Limit }

// IsFeasible reports whether a view could have met the limit.
func (r Recovery) IsFeasible() bool { return r.Control+r.Lag <= r.Limit }

// Under restates r, whose Limit another fault may have extended, under the user's limit. If the view needed that time, the clock starts
// that much later, so the deadline stays the same.
func (r Recovery) Under(limit time.Duration) Recovery {
	extension := r.Limit - limit
	r.Limit = limit
	if extension <= 0 || !r.IsLate() {
		return r
	}

	r.Event += fmt.Sprintf(" and %s more had passed for another fault", record.Stamp(extension))
	r.From += extension
	r.Waited = max(0, r.Waited-extension)
	r.Control = max(0, r.Control-extension)
	if r.Took >= 0 {
		r.Took = max(0, r.Took-extension)
	}
	return r
}

// Excuses reports whether a view was too stale only during a recovery whose limit no client could meet.
func (r Recovery) Excuses(stale record.Wrong) bool {
	if r.IsFeasible() || !r.IsLate() {
		return false
	}
	return stale.Cluster == r.Cluster && r.From <= stale.From && stale.To <= r.From+r.Took
}

// Applies reports whether a fault of the run has a limit.
func Applies(r *record.Record) bool { return slices.ContainsFunc(r.Faults, hasLimit) }

func hasLimit(f record.Fault) bool { return f.Allowance.Name == record.Promised }

// Recoveries returns the recoveries of each tenure, in order. A period without a recovery is left out if it was shorter than its limit, or
// no client could have recovered in it. The limit then counts from the next period.
func Recoveries(r *record.Record) []Recovery {
	if !Applies(r) {
		return nil
	}

	var all []Recovery
	for _, t := range r.Tenures {
		if !r.Unseen(t) {
			v := view{record: r, tenure: t, times: r.Trouble(t.Cluster), points: r.Staleness(t)}
			all = append(all, v.recoveries()...)
		}
	}
	return all
}

// Statistics is [record.Record.Recoveries], but measures the faults that have a limit as the verdict does. It leaves out a missed limit
// that no client could meet.
func Statistics(r *record.Record) []record.Recovered {
	all := slices.DeleteFunc(r.Recoveries(), func(one record.Recovered) bool {
		return slices.ContainsFunc(r.Faults, func(f record.Fault) bool { return f.Name == one.Fault && hasLimit(f) })
	})

	for _, one := range Recoveries(r) {
		if one.IsLate() {
			if !one.IsFeasible() {
				continue
			}
			one.Took = -1
		}
		all = append(all, record.Recovered{
			Cluster: one.Cluster, Fault: one.Fault, Healed: one.Healed, Bound: record.Promised,
			At: one.From, Took: one.Took, Allowed: one.Limit,
		})
	}

	slices.SortStableFunc(all, func(a, b record.Recovered) int { return cmp.Compare(a.At, b.At) })
	return all
}

// view is a manager's view of one cluster during a tenure.
type view struct {
	record *record.Record
	tenure record.Tenure
	times  trouble.Times
	points []record.Point
}

// period is the time from one change to the next. Why names the change.
type period struct {
	trouble.Span
	fault  record.Fault
	healed bool
	// paused means that the load is paused, so the view only has to catch up.
	paused bool
}

func (v view) recoveries() []Recovery {
	var all []Recovery
	var due time.Duration // the latest deadline of the changes that the view has not recovered from
	for _, p := range v.periods() {
		limit := cmp.Or(p.fault.Allowance.Recovery, v.record.Bounds().Regain(1))
		due = max(due, p.From+limit)
		r := Recovery{Cluster: v.tenure.Cluster, Event: p.Why, From: p.From, Limit: due - p.From, Waited: p.Length(), Lag: v.lag(due)}
		r.Fault = p.fault.Name
		r.Healed = p.healed
		r.Took = v.took(p)
		r.Control = v.controlRecovery(p) - p.From

		if r.IsLate() && r.Waited <= max(r.Limit, r.Control+r.Lag) {
			continue
		}
		if r.Took < 0 && !v.isBehind(p.To) {
			continue
		}

		if r.Took >= 0 {
			r.Control = min(r.Control, r.Took) // the control client misses updates while it reconnects
			due = 0
		}
		if hasLimit(p.fault) {
			all = append(all, r.Under(limit))
		}
	}
	return all
}

// periods returns the periods of the tenure, in order.
func (v view) periods() []period {
	absences := v.absences()
	pauses := v.pauses()
	idle := trouble.Union(absences, pauses)
	until := v.record.Until(v.tenure)

	var all []period
	add := func(f record.Fault, at time.Duration, event string) {
		p := period{Span: trouble.Span{From: at, To: until, Why: f.Text + event}, fault: f, healed: at > f.From}
		if pauses.Contains(at+1) && !absences.Contains(at+1) {
			all = append(all, period{Span: p.Span, fault: f, healed: p.healed, paused: true})
		}

		if s, ok := idle.At(at + 1); ok {
			p.From = s.To
			p.Why += " and " + s.Why
		}
		all = append(all, p)
	}
	for _, f := range v.record.FaultsOn(v.tenure.Cluster) {
		if v.record.Ended(f.To) >= v.tenure.From {
			add(f, f.From, " had begun")
			add(f, f.To, " had ended")
		}
	}
	all = slices.DeleteFunc(all, func(p period) bool { return p.From < v.tenure.From || p.From >= until })
	slices.SortStableFunc(all, func(a, b period) int { return cmp.Compare(a.From, b.From) })

	for i := range all {
		p := &all[i]
		if i+1 < len(all) {
			p.To = all[i+1].From
		}
		for _, s := range idle {
			if s.From > p.From {
				p.To = min(p.To, s.From)
			}
		}
	}
	return all
}

// absences returns when the client was starting, or had a fault itself. Why names the end of each span.
func (v view) absences() trouble.Spans {
	var idle []trouble.Span
	for _, l := range v.record.Allowed(v.tenure) {
		if l.Start {
			idle = append(idle, trouble.Span{To: l.To, Why: "the client had started"})
		}
	}
	for _, s := range v.times.ClientFaults {
		idle = append(idle, trouble.Span{From: s.From, To: s.To, Why: "the client ran again"})
	}
	return trouble.Union(idle)
}

// pauses returns when the load was paused. Why names the end of each span.
func (v view) pauses() trouble.Spans {
	var idle []trouble.Span
	for _, rest := range v.record.Rests {
		if rest.Cluster == v.tenure.Cluster {
			idle = append(idle, trouble.Span{From: rest.From, To: v.record.Ended(rest.To), Why: "the load had continued"})
		}
	}
	return trouble.Union(idle)
}

// took is [record.Record.Recovery] within a period; negative if the view did not recover. A later outage does not undo a recovery.
func (v view) took(p period) time.Duration {
	outages := trouble.Union(v.times.Unreadable)
	took := time.Duration(-1)
	if p.paused && !v.isBehind(p.From) {
		took = 0
	}

	for _, point := range v.points[v.pointIndex(p.From):v.pointIndex(p.To+1)] {
		switch {
		case took >= 0 && outages.Contains(point.At):
			return took
		case point.Staleness > v.times.Calm(point.At):
			took = -1
		case p.paused && point.Staleness > v.lag(point.At):
			took = -1
		case took < 0 && (p.paused || point.Newest > p.From):
			took = point.At - p.From
		}
	}
	return took
}

// pointIndex returns the index of the first point at or after an instant.
func (v view) pointIndex(at time.Duration) int {
	i, _ := slices.BinarySearchFunc(v.points, at, func(p record.Point, at time.Duration) int { return cmp.Compare(p.At, at) })
	return i
}

// isBehind reports whether the view is known to have lacked an update at an instant of the tenure.
func (v view) isBehind(at time.Duration) bool {
	next := v.points[v.pointIndex(at)]
	return next.Staleness-(next.At-at) > v.lag(at)
}

// controlRecovery returns when the control client could read, and had an update that began in the period. That may be after its end.
func (v view) controlRecovery(p period) time.Duration {
	committed := p.To
	for _, c := range v.record.Commits {
		if c.Cluster == v.tenure.Cluster && c.Begun > p.From {
			committed = min(committed, c.At)
		}
	}

	at := v.times.Readable(p.From)
	if !p.paused {
		at = max(at, v.times.Delivered(committed))
	}
	for _, outage := range trouble.Union(v.times.Unreadable) {
		if outage.From <= at {
			at = max(at, outage.To)
		}
	}
	return at
}

// lag returns how old the last observation of the view may be at an instant.
func (v view) lag(at time.Duration) time.Duration {
	probes := v.record.Probes
	if len(probes) == 0 || !probes[0].View {
		return v.record.Timing.Observe
	}

	var sampled time.Duration
	for _, p := range probes {
		if p.Error == "" && p.To <= at {
			sampled = p.From
		}
	}
	return at - sampled
}
