package check

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file decides how long a run keeps its faults active after a view has recovered, to see whether the recovery lasts. A manager that
// rotates through the members stalls whenever it returns to the faulty one, so being fresh once proves little.
//
//   - In virtual time, a fault lasts for at least one round of the manager's periodic tasks (see bound.Bounds.Round). If the view has
//     stalled, the fault also outlasts the failover bound. In real time, it lasts up to maxRelapseWait after the view is fresh.
//   - After several stalls, the view must stay fresh beyond the failover bound, and for twice its longest earlier fresh period. In real
//     time, the run waits at most maxRealTimeHold for that. If the view is still stalling then, and its limit has not expired, the run is
//     not judged.
//   - A benchmark waits in the same way after its fault has ended.
//   - A view that keeps stalling is observed for bound.Bounds.Overtime beyond its limit. A view that never recovers is observed for only
//     a few seconds beyond its limit if the manager is Go code, and until Overtime after the fault if it is a separate program.
//   - If the user's limit allows each stall, the view meets that limit without ever recovering, and the wait ends early.
//
// A pass may still be luck. Package batch decides when to repeat a run with another seed.

const (
	// maxRelapseWait is the longest time that a run waits to see whether a fresh view stalls again. After several stalls, it may wait
	// longer.
	maxRelapseWait = 15 * time.Second
	// maxRealTimeHold is the longest time that a run in real time waits for a view that keeps stalling.
	maxRealTimeHold = time.Minute
)

// lastingNeeds keeps the run going until the view has stayed fresh for long enough, and has shown the updates that were committed in that
// time.
func (t *tenure) lastingNeeds(w Wait) []Need {
	all := t.AllRecoveries(t.cluster)
	if len(all) == 0 {
		return nil
	}

	r := all[len(all)-1]
	until := max(w.From, min(t.provenAt(r, w), t.holdLimit(r, w)))
	// The harness records some deletions late, so an entry that the view seems to have dropped may yet turn out to be deleted. That stall
	// then vanishes from the record, and so must the wait that follows from it.
	mayBeDeletion := slices.ContainsFunc(r.Stalls, func(s disruption.Stall) bool { return s.Dropped && s.To == t.End })
	needs := []Need{{What: "the view to stay fresh", Until: until, Fixed: t.Timing.Virtual() && !mayBeDeletion}}

	// An update that the view still lacks may be the start of another stall. Wait until it is either shown or overdue.
	points := t.staleness()
	if now := points[len(points)-1]; now.Staleness > 0 && now.Oldest.At <= until {
		overdue := now.Oldest.At + t.Bounds().SteadyStateLimit() + t.Timing.Observe
		nextLook := t.End + max(t.Timing.Heartbeat, now.Staleness/4)
		needs = append(needs, Need{What: "an update to be shown", Until: min(overdue, nextLook), Fixed: true})
	}
	return needs
}

// provenAt returns the time at which the recovery r counts as lasting, provided that the view does not stall again.
func (t *tenure) provenAt(r disruption.Recovery, w Wait) time.Duration {
	// A manager that rotates through the members returns to the faulty one after a few updates, polls or timeouts, so wait for several of
	// each.
	wait := max(3*t.Timing.Election, 6*t.Timing.Load+3*t.Timing.Poll, 3*r.MaxAge())
	wait = max(min(wait, maxRelapseWait), r.Probation())

	// A benchmark treats a fault that has ended like an active one, because a view may catch up once and then stall again.
	active := w.Measures || slices.ContainsFunc(t.FaultsOn(t.cluster), func(f record.Fault) bool { return f.To < 0 })
	switch n := len(r.Stalls); {
	// A view that dropped entries can show a new update before all of those entries are back, so wait even though no fault is active.
	case n == 1 && r.Stalls[0].Dropped && !active:
		return r.Stalls[0].To + wait
	case n > 1, n == 1 && active && t.Timing.Virtual():
		return max(r.Stalls[n-1].To, t.derivedDeadline(r)) + wait
	case n == 1 && active:
		return r.Stalls[0].To + wait
	case active && w.Fault.Text != "":
		return r.From + r.Took + wait
	}
	return w.From
}
