package harness

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
)

// setGoal records what the client has to get back to from now on, and by when.
func (w *World) setGoal(t *trial.Record) {
	t.From = w.run.Recorder.Now()
	if len(w.injected) == 0 {
		t.Event = "no fault"
		t.Limit = w.scenario.trial.length
		return
	}

	fault := w.lastFault()
	w.describeHit(&t.Hit, fault)
	w.scenario.trial.limitIncludesStart = w.managers.Starting.Load()
	t.Limit = w.limitAfterFaults()
	if t.Changed.Key != "" {
		t.Baseline = baselineAfterChange(t.Baseline, fault.plan.Scope.Cluster)
	}
}

// describeHit completes what the fault itself has recorded.
func (w *World) describeHit(hit *trial.Hit, fault *Injection) {
	hit.Fault = fault.name
	hit.Event = cmp.Or(hit.Event, fault.String())

	t := w.scenario.trial
	started := slices.Max(t.starts) + 2*t.startup + w.usualLag() // it may be slower than it was
	if w.managers.Starting.Load() && hit.HitAt <= started {
		hit.Event += " at startup"
	}
}

// baselineAfterChange returns the baseline after the last change of a key in a cluster. The load has stopped, and with it all that the
// client does in response.
func baselineAfterChange(b trial.Baseline, cluster string) trial.Baseline {
	b = b.Without(trial.Item.IsSlow)
	b = b.Without(func(i trial.Item) bool { return i.Fact == trial.Updates || i.Fact == trial.Watches })
	maps.DeleteFunc(b.Least, func(i trial.Item, _ int) bool { return i.Fact == trial.Views && i.Cluster != cluster })

	b.Least[trial.Item{Fact: trial.Change, Cluster: cluster}] = 1
	return b
}

// limitAfterFaults returns the longest limit of the trial's faults, since the client has yet to recover from all of them.
func (w *World) limitAfterFaults() (limit time.Duration) {
	for _, fault := range w.injected {
		limit = max(limit, w.limitAfter(fault.name))
	}
	return limit
}

// limitAfter returns how long the client has to recover from the named fault.
func (w *World) limitAfter(fault string) time.Duration {
	_, hasOwnPromise := w.candidate.Within.Of[fault]
	if fault == "LoseLeaseBeforeWrite" && !hasOwnPromise {
		fault = "LoseLease"
	}

	within, promised := w.candidate.Within.forFault(fault)
	if !promised {
		return w.trialLimit()
	}

	limit := max(within, 2*w.usualLag()).Round(time.Second / 10) // it takes an update and a probe to prove a recovery
	if t := w.scenario.trial; t.limitIncludesStart {
		limit += max(t.startup.Round(time.Second), w.readyWithin())
	}
	return limit
}

// trialLimit returns how long a client has to recover without a promise.
func (w *World) trialLimit() time.Duration {
	limit := max(recoveryLimit, w.Timing().LeaseTTL+afterExpiry)
	if w.scenario.trial.limitIncludesStart {
		limit += w.readyWithin()
	}
	return limit
}

// readyWithin returns the time to start that the user has given a program, or zero. recoveryLimit covers the default.
func (w *World) readyWithin() time.Duration {
	if !w.managers.ReadySet {
		return 0
	}
	return w.managers.Kind.Exec.Ready
}

// usualLag returns how far a healthy client may lag behind, whatever it promises for a fault.
func (w *World) usualLag() time.Duration {
	b := w.Bounds()
	b.Timing.Within = 0
	return b.Usual()
}

func (w *World) extendLimit(by time.Duration) {
	w.run.Recorder.UpdateTrial(func(t *trial.Record) { t.Limit += by })
}

// isPromiseTooShort reports whether the client has missed its own limit, but lacks nothing that it could have had by now.
func (w *World) isPromiseTooShort() bool {
	t := w.trialRecord()
	if t.Fault == "" || t.Limit >= w.trialLimit() {
		return false
	}

	_, recovered := t.Recovery(w.Elapsed(), nil)
	if recovered || len(t.Samples) == 0 {
		return false
	}

	last := t.Samples[len(t.Samples)-1]
	return !slices.ContainsFunc(t.Gaps(last.State), w.isOverdue)
}

// isOverdue reports whether the client could have closed a gap by now. It may have to wait for a heartbeat, for the end of an abandoned
// lease, or for an update to be written.
func (w *World) isOverdue(g trial.Gap) bool {
	if g.Fact == trial.Updates {
		return w.managers.WasUpdated(g.Item, w.trialRecord().From, w.Elapsed()-w.usualLag())
	}
	return !g.IsSlow() && g.Fact != trial.RenewedLeases
}
