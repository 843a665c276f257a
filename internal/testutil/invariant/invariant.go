// Package invariant tests one statement in every run of Stormwatch's own tests: a run that ends with a stale view or a vacant lock has no
// recovery time. Package testutil imports it, so it is active in each test binary that uses testutil, and in the child processes that
// execute such a binary.
//
// It reads the commits, views and claims itself. It must not call the code that computes staleness, stalls or vacancies, or it would share
// that code's mistakes.
package invariant

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/selfcheck"
)

// A violation panics, because many tests expect their run to fail, and would overlook a changed outcome.
func init() {
	selfcheck.Hook = func(r *record.Record, hasRecoveryTime bool) {
		if err := Check(r, hasRecoveryTime); err != nil {
			panic(err)
		}
	}
}

// Check returns an error if a finished run has a recovery time that its end contradicts. It looks at the end of each tenure of the first
// manager, and demands the following of the last fault in that tenure. An earlier fault keeps its recovery time.
//
//   - If the view is stale or a lock is vacant, and the scenario has measured a recovery since the last fault began, the result has no
//     recovery time. A trial always counts as such a measurement.
//   - If the view is stale, the soak has no recovery time for the last start or end of a fault.
func Check(r *record.Record, hasRecoveryTime bool) error {
	for _, t := range r.Tenures {
		limit := r.WithoutUserLimit().SteadyStateLimit(t.Cluster, r.Until(t))
		lastStart, lastChange := lastFault(r, t)
		wasMeasured := r.Trial != nil || slices.ContainsFunc(r.Requirements, func(e record.RequirementResult) bool {
			return e.Bound > 0 && e.Cluster == t.Cluster && max(lastStart, t.From) < e.At && e.At <= r.Until(t)
		})
		isTimed := hasRecoveryTime && wasMeasured

		if lock, ok := vacantLock(r, t, limit); ok && isTimed {
			return fmt.Errorf("invariant: %s is vacant in %s at the end, but the run has a recovery time", lock, t.Cluster)
		}
		entry, isStale := staleEntry(r, t, limit)
		if !isStale {
			continue
		}
		isTimedInSoak := slices.ContainsFunc(r.Recoveries(), func(one record.Recovered) bool {
			return one.Cluster == t.Cluster && one.Took >= 0 && max(lastChange, t.From) <= one.At && one.At <= r.Until(t)
		})
		if isTimed || isTimedInSoak {
			return fmt.Errorf("invariant: the view of %s has a stale %s at the end, but the run has a recovery time (result: %t, soak: %t)",
				t.Cluster, entry, isTimed, isTimedInSoak)
		}
	}
	return nil
}

// lastFault returns when the last fault before the end of a tenure began, and when a fault last began or ended.
func lastFault(r *record.Record, t record.Tenure) (start, change time.Duration) {
	for _, f := range r.FaultsOn(t.Cluster) {
		if f.From < r.Until(t) {
			start = max(start, f.From)
		}
		if f.To < r.Until(t) {
			change = max(change, f.To)
		}
	}
	return start, max(start, change)
}

// staleEntry returns an entry for which the view, at the end of a tenure, has long had a value that etcd did not have in that time. Long
// means more than limit.
func staleEntry(r *record.Record, t record.Tenure, limit time.Duration) (_ record.Subject, ok bool) {
	end := r.Until(t)
	since := end - limit
	if len(r.Kinds) == 0 || r.Unseen(t) {
		return record.Subject{}, false
	}

	// valid has the values that each entry may have had in etcd between since and end.
	valid := map[record.Subject][]string{}
	var settled []record.Subject
	for _, c := range r.Commits {
		switch {
		case c.Cluster != t.Cluster || c.Begun > end:
		case c.At < since:
			valid[c.Subject] = []string{c.Value}
			settled = append(settled, c.Subject)
		default:
			valid[c.Subject] = append(valid[c.Subject], c.Value)
		}
	}

	shown := map[record.Subject]string{}
	changed := map[record.Subject]time.Duration{}
	for _, v := range r.Views {
		if v.Cluster != t.Cluster || v.At < t.From || v.At > end {
			continue
		}
		for _, change := range v.Changes {
			shown[change.Subject], changed[change.Subject] = change.Value, v.At
		}
	}

	for _, entry := range settled {
		if max(changed[entry], t.From) < since && !slices.Contains(valid[entry], shown[entry]) {
			return entry, true
		}
	}
	return record.Subject{}, false
}

// vacantLock returns a lock that nobody has claimed for more than limit at the end of a tenure. It ignores a lock that was ever released
// without a fault during the claim, because such a lock may be meant to stay free. Closing an owner vacates its lock, so vacantLock looks
// no further than the first Close of a manager.
func vacantLock(r *record.Record, t record.Tenure, limit time.Duration) (_ record.Subject, ok bool) {
	end := r.Until(t)
	for _, c := range r.Closings {
		end = min(end, c.From)
	}

	var locks []record.Subject
	lastOwned := map[record.Subject]time.Duration{}
	isJob := map[record.Subject]bool{}
	for _, m := range append([]*record.Record{r}, r.Others...) {
		for _, o := range m.Owned {
			if o.Cluster != t.Cluster {
				continue
			}
			to := m.OwnedUntil(o)
			hadFault := slices.ContainsFunc(m.FaultsOn(t.Cluster), func(f record.Fault) bool {
				return o.From <= r.Ended(f.To) && f.From <= to
			})
			locks = append(locks, o.Lock)
			lastOwned[o.Lock] = max(lastOwned[o.Lock], to)
			isJob[o.Lock] = isJob[o.Lock] || !hadFault && to < end
		}
	}

	for _, lock := range locks {
		if !isJob[lock] && lastOwned[lock] < end-limit {
			return lock, true
		}
	}
	return record.Subject{}, false
}
