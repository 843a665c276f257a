package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// nameReload adds a sentence to the verdict if the failure began soon after a reload of the manager's configuration.
func (f *failure) nameReload(v *record.Verdict) {
	at, exact := f.onset()
	e, ok := f.lastReload(at)
	if !ok || !f.follows(e, at) {
		return
	}

	sentence := fmt.Sprintf("This began after %s.", e)
	if !exact && e.Number > 1 {
		sentence = fmt.Sprintf("This showed after %s; it may have begun at an earlier reload.", e)
	}
	addSentence(v, sentence)
}

// onset returns when the failure began. exact is false if that time is only when a limit ran out, which can be many reloads after the
// cause.
func (f *failure) onset() (at time.Duration, exact bool) {
	if !f.hasRule(rule.Ownerless) {
		prompt := viewWasStale(f) || f.isLeftover()
		return f.v.At, prompt || f.v.Check == runstate.Apply.String()
	}

	tenure, _ := f.TenureAt(f.v.Cluster, f.v.At)
	at = tenure.From
	for _, r := range append([]*record.Record{f.Record}, f.Others...) {
		for _, o := range r.Owned {
			if end := r.OwnedUntil(o); o.Cluster == f.v.Cluster && end <= f.v.At {
				at = max(at, end)
			}
		}
	}
	// Add a heartbeat, because the harness last sees a claim just before the reload that ends it.
	return at + f.Timing.Heartbeat, true
}

// lastReload returns the last reload of the manager's configuration before the time at. It returns false if there is none, or if the
// manager was closed before the failure.
func (f *failure) lastReload(at time.Duration) (record.Reload, bool) {
	if 0 <= f.ManagerClose && f.ManagerClose < f.v.At {
		return record.Reload{}, false
	}

	for _, e := range slices.Backward(f.Reloads) {
		// In virtual time, the next reload may happen at the same instant at which a leftover is recorded, and must not be blamed for it.
		if e.At < at || e.At == at && !f.isLeftover() {
			return e, true
		}
	}
	return record.Reload{}, false
}

// follows reports whether a failure that began at the time at came soon after the reload e, with no fault that could explain it instead.
func (f *failure) follows(e record.Reload, at time.Duration) bool {
	if f.v.Check == runstate.Apply.String() {
		return true
	}
	if f.isLeftover() {
		return slices.ContainsFunc(e.Changes, func(c record.ReloadChange) bool { return c.Kind == record.ReloadRemoves })
	}

	// The window is generous, because a staleness limit applies again only once the control client has recovered.
	soon := 2 * f.Bounds().FaultEstimate()
	calmFrom := e.At - soon
	// A reload that changes this cluster ends the faults that made the reload necessary, so those faults do not count.
	if e.Affects(f.v.Cluster) {
		calmFrom = e.At + f.Bounds().Election()
	}
	disturbed := slices.ContainsFunc(f.faults(), func(fault record.Fault) bool {
		wasOver := fault.From <= e.At && between(fault.To, 0, calmFrom)
		return fault.From <= at && !wasOver
	})

	// A key or a lock outlives the etcd client that created it by up to one TTL, so its failure shows that much later.
	if !viewWasStale(f) {
		soon += f.Timing.LeaseTTL
	}
	return !disturbed && at <= e.At+soon
}
