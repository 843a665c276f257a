package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/reload"
)

// nameReload adds the reload at which a failure began, if there is one, to its verdict.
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

// onset returns when the failure began. exact is false if that is only when a limit ran out, which can be many reloads later.
func (f *failure) onset() (at time.Duration, exact bool) {
	if !f.hasRule(rule.Ownerless) {
		prompt := viewWasStale(f) || f.isLeftover()
		return f.v.At, prompt || f.v.Oracle == run.Apply.String()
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
	return at + f.Timing.Heartbeat, true // a claim is last seen just before the reload that ends it
}

// lastReload returns the last reload before an instant, unless the client had been closed since.
func (f *failure) lastReload(at time.Duration) (reload.Event, bool) {
	if 0 <= f.ManagerClose && f.ManagerClose < f.v.At {
		return reload.Event{}, false
	}

	for _, e := range slices.Backward(f.Reloads) {
		// In virtual time, the next reload may come at the instant when a leftover is recorded.
		if e.At < at || e.At == at && !f.isLeftover() {
			return e, true
		}
	}
	return reload.Event{}, false
}

// follows reports whether a failure that began at an instant came soon after a reload, and no fault explains it as well.
func (f *failure) follows(e reload.Event, at time.Duration) bool {
	if f.v.Oracle == run.Apply.String() {
		return true
	}
	if f.isLeftover() {
		return slices.ContainsFunc(e.Changes, func(c reload.Change) bool { return c.Kind == reload.Remove })
	}

	soon := 2 * f.Bounds().Failover() // a limit only starts once the control client is back
	calmFrom := e.At - soon
	if e.Affects(f.v.Cluster) { // it ends the faults that made it necessary
		calmFrom = e.At + f.Bounds().Election()
	}
	disturbed := slices.ContainsFunc(f.faults(), func(fault record.Fault) bool {
		wasOver := fault.From <= e.At && between(fault.To, 0, calmFrom)
		return fault.From <= at && !wasOver
	})

	if !viewWasStale(f) { // a key or a lock outlives its client
		soon += f.Timing.LeaseTTL
	}
	return !disturbed && at <= e.At+soon
}
