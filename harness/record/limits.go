package record

import (
	"slices"
	"sort"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
)

// Limit is how stale a tenure's view may be at the instants after From, up to and including To.
type Limit struct {
	From, To time.Duration
	// Any means that any staleness is allowed. Start means that this is because the manager has just been given the cluster.
	Any, Start bool
	// Max is the allowed staleness, unless Any.
	Max time.Duration
	// Unkept means that the ownership checks are skipped, for the manager's own keys and its locks. It is set while any staleness is
	// allowed, during the recovery time after a change, and while the control client could not hold a lease.
	Unkept bool
	// Why is the reason for the limit. Of is [LostReach] if the control client could not learn anything, or could not hold a lease.
	Why string
	Of  Lost
}

// Allowed returns how stale a tenure's view may be, from the start of the tenure to its end without a gap. The rule is:
//
//	For T after a change, a view may be T old. From then on it may be 2 s older than what a client in its place gets.
//	While no such client can learn anything, and for T afterwards, it is not checked.
//
// [bound.Bounds.Regain] is T, and [bound.Bounds.Usual] the 2 s.
func (r *Record) Allowed(t Tenure) (limits []Limit) {
	until := r.Until(t)
	if until < t.From {
		return nil
	}
	times, start, usual := r.Trouble(t.Cluster), r.startupSpan(t), r.Bounds().Usual()
	edges := []time.Duration{t.From, until}
	for _, s := range slices.Concat(times.Changed, times.Unreadable, times.Recovery, times.NoLease, lateSpans(times.Late),
		[]trouble.Span{start}) {
		edges = append(edges, min(max(s.From, t.From), until), min(max(s.To, t.From), until))
	}
	slices.Sort(edges)
	edges = slices.Compact(edges)
	for i := 1; i < len(edges); i++ {
		limits = append(limits, Limit{From: edges[i-1], To: edges[i], Max: usual, Why: "nothing was wrong with the cluster"})
	}
	during := func(spans []trouble.Span, f func(l *Limit, s trouble.Span)) {
		for _, s := range spans {
			i := sort.Search(len(limits), func(i int) bool { return limits[i].From >= s.From })
			for ; i < len(limits) && limits[i].To <= s.To; i++ {
				f(&limits[i], s)
			}
		}
	}
	atMost := func(l *Limit, most time.Duration, why string) {
		if l.Max < most {
			l.Max, l.Why = most, why
		}
	}
	for _, one := range times.Late {
		during([]trouble.Span{one.Span}, func(l *Limit, s trouble.Span) { atMost(l, usual+one.Delay, s.Why) })
	}
	for _, s := range times.Changed {
		during([]trouble.Span{{From: s.To, To: until}}, func(l *Limit, _ trouble.Span) {
			l.Why = Stamp(s.Length()) + " had passed since " + s.Why
		})
	}
	during(times.Changed, func(l *Limit, s trouble.Span) {
		l.Unkept = true
		atMost(l, s.Length(), s.Why)
	})
	during(times.NoLease, func(l *Limit, _ trouble.Span) { l.Unkept, l.Of = true, LostReach })
	during(times.Recovery, func(l *Limit, s trouble.Span) { l.Any, l.Unkept, l.Why = true, true, s.Why })
	during(times.Unreadable, func(l *Limit, s trouble.Span) { l.Any, l.Unkept, l.Of, l.Why = true, true, LostReach, s.Why })
	during([]trouble.Span{start}, func(l *Limit, s trouble.Span) { l.Any, l.Unkept, l.Start, l.Why = true, true, true, s.Why })
	return limits
}

func lateSpans(all []trouble.Late) (spans []trouble.Span) {
	for _, l := range all {
		spans = append(spans, l.Span)
	}
	return spans
}

// Deadline returns when a cluster's view must be fresh again, given the record so far. It returns at if nothing excuses the view after at.
// Later observations of the control client may postpone the deadline.
func (r *Record) Deadline(cluster string, at time.Duration) time.Duration {
	t, ok := r.TenureAt(cluster, min(at, r.End))
	if !ok {
		return at
	}
	times, deadline := r.Trouble(cluster), max(at, r.startupSpan(t).To)
	for _, s := range slices.Concat(times.Changed, times.Recovery) {
		deadline = max(deadline, s.To)
	}
	return deadline
}

// CalmAt is how stale a cluster's view may be at an instant once it has recovered.
func (r *Record) CalmAt(cluster string, at time.Duration) time.Duration {
	return r.Trouble(cluster).Calm(at)
}

// startupSpan returns the period at the start of a tenure in which any staleness is allowed. It ends when the view shows an update that
// began after the view was first complete, or at the start bound. Without a view there may be no updates, and a view from probes may
// always be one behind, so then it ends when the manager is ready.
func (r *Record) startupSpan(t Tenure) trouble.Span {
	start := trouble.Span{From: t.From, To: t.From + r.StartBound(t.Cluster), Why: "the manager has just been given the cluster"}
	if (r.Viewless || r.viewIsSampled()) && r.ManagerReady > t.From {
		start.To = min(start.To, r.ManagerReady)
	}
	restarted := slices.ContainsFunc(r.Faults, func(f Fault) bool { return f.Scope.Itself() })
	wasReady := 0 <= r.ManagerReady && r.ManagerReady <= t.From // in virtual time, a reload may come in the same instant
	reloaded := wasReady && r.ManagerStart < t.From && !restarted
	if r.Viewless && reloaded {
		// After a reload, deliveries do not show when the manager follows: any read counts, and so does an update that it does not need.
		return start
	}
	complete := time.Duration(-1)
	for _, p := range r.stalenessUntil(t, min(start.To, r.Until(t))) {
		switch {
		case p.Staleness > 0 || p.Newest < 0:
		case complete < 0:
			complete = p.At
		case p.Newest > complete:
			start.To = p.At
			return start
		}
	}
	return start
}

// StartBound is how long a manager may take to show a fresh view of a cluster that it was given, see [bound.Bounds.Start].
func (r *Record) StartBound(cluster string) time.Duration {
	c, _ := r.Cluster(cluster)
	return r.Bounds().Start(max(1, len(c.Members)))
}

// Worst returns the point after since at which a tenure's view exceeded its limit the most, and that limit. If it never did, Worst returns
// the stalest point that had a limit.
func (r *Record) Worst(t Tenure, since time.Duration) (worst Point, allowed time.Duration) {
	limits, over := r.Allowed(t), time.Duration(-1<<62)
	for _, p := range r.Staleness(t) {
		for _, l := range limits {
			applies := !l.Any && l.From < p.At && l.To > p.At-p.Staleness
			if !applies || p.At <= since {
				continue
			}

			at := min(p.At, l.To)
			staleness := p.Staleness - (p.At - at) // it was a little less stale when the limit ended
			if staleness-l.Max > over {
				over = staleness - l.Max
				worst, allowed = Point{At: at, Staleness: staleness, Oldest: p.Oldest}, l.Max
			}
		}
	}
	return worst, allowed
}
