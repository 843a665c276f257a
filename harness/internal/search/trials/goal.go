package trials

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
)

// setGoal starts the recovery period of a trial. It records the state that the client must return to, and how long it has for that.
func (r *Run) setGoal(t *trial.Record) {
	t.From = r.run.Recorder.Now()
	if len(r.world.Faults()) == 0 {
		t.Event = "no fault"
		t.Limit = r.Length
		return
	}

	fault := r.lastFault()
	r.describeHit(&t.Hit, fault)

	withoutStart := r.limitAfterFaults(0)
	r.limitIncludesStart = r.managers.Starting.Load()
	// Allow at least twice the steady-state limit, because proving a recovery takes both an update and a probe.
	t.Limit = r.limitAfterFaults(2 * r.usualLag())
	t.Grace = t.Limit - r.limitAfterFaults(0)
	if r.hasPromise() {
		t.Deferred = r.limitAfterFaults(0) - withoutStart
		t.Derived = r.trialLimit()
		t.UserLimit, t.UserLimitOf = r.longestPromise()
	}

	if t.Changed.Key != "" {
		t.Baseline = baselineAfterChange(t.Baseline, fault.Cluster)
	}
}

// describeHit adds the fault's name to hit, and appends "at startup" to its event if the client was still starting.
func (r *Run) describeHit(hit *trial.Hit, fault Fault) {
	hit.Fault = fault.Name
	hit.Event = cmp.Or(hit.Event, fault.Text)

	hit.AtStartup = r.managers.Starting.Load() && hit.HitAt <= r.startupEnd()
	if hit.AtStartup {
		hit.Event += " at startup"
	}
}

// startupEnd returns when the client should have finished starting, with a margin for a slower start than in the healthy runs.
func (r *Run) startupEnd() time.Duration { return slices.Max(r.starts) + 2*r.Startup + r.usualLag() }

// baselineAfterChange returns the baseline for a trial whose fault changed a key in cluster and then stopped the workload. The client must
// receive that last change. It need not show anything that depends on further updates or on a heartbeat.
func baselineAfterChange(b trial.Baseline, cluster string) trial.Baseline {
	b = b.Without(trial.Item.IsSlow)
	b = b.Without(func(i trial.Item) bool { return i.Fact == trial.Updates || i.Fact == trial.Watches })
	maps.DeleteFunc(b.Least, func(i trial.Item, _ int) bool { return i.Fact == trial.Views && i.Cluster != cluster })

	b.Least[trial.Item{Fact: trial.Change, Cluster: cluster}] = 1
	return b
}

// limitAfterFaults returns the longest recovery limit among the trial's faults, since the client must recover from all of them. A user
// limit shorter than least is raised to least.
func (r *Run) limitAfterFaults(least time.Duration) (limit time.Duration) {
	for _, fault := range r.world.Faults() {
		limit = max(limit, r.limitAfter(fault.Name, least))
	}
	return limit
}

// promise returns the user limit for the named fault, if there is one.
func (r *Run) promise(fault string) (time.Duration, bool) { return r.world.Limit(r.promisedAs(fault)) }

// promisedAs returns the name under which the user sets the limit for a fault. LoseLeaseBeforeWrite falls back to LoseLease.
func (r *Run) promisedAs(fault string) string {
	if fault == "LoseLeaseBeforeWrite" && r.world.LimitsByFault[fault] == 0 {
		return "LoseLease"
	}
	return fault
}

// longestPromise returns the user limit that decides the trial, and the kind of fault if the limit is for that kind alone. The limit is
// zero if a fault without a user limit allows more time.
func (r *Run) longestPromise() (limit time.Duration, of string) {
	longest := slices.MaxFunc(r.world.Faults(), func(a, b Fault) int {
		return cmp.Compare(r.limitAfter(a.Name, 0), r.limitAfter(b.Name, 0))
	})
	name := r.promisedAs(longest.Name)
	if own := r.world.LimitsByFault[name]; own > 0 {
		return own, name
	}
	limit, _ = r.promise(name)
	return limit, ""
}

func (r *Run) hasPromise() bool {
	return slices.ContainsFunc(r.world.Faults(), func(f Fault) bool {
		_, promised := r.promise(f.Name)
		return promised
	})
}

// limitAfter returns how long the client has to recover from the named fault. A user limit shorter than least is raised to least.
func (r *Run) limitAfter(fault string, least time.Duration) time.Duration {
	within, promised := r.promise(fault)
	if !promised {
		return r.trialLimit()
	}

	limit := max(within, least.Round(time.Second/10))
	if r.limitIncludesStart {
		limit += max(r.Startup.Round(time.Second), r.readyWithin())
	}
	return limit
}

// trialLimit returns how long a client has to recover if the user has set no limit.
func (r *Run) trialLimit() time.Duration {
	limit := max(RecoveryLimit, r.run.Timing().LeaseTTL+afterExpiry)
	if r.limitIncludesStart {
		limit += r.readyWithin()
	}
	return limit
}

// readyWithin returns the value of --ready-within if the user has set it, and otherwise zero. RecoveryLimit is long enough to include the
// default.
func (r *Run) readyWithin() time.Duration {
	if !r.managers.ReadySet {
		return 0
	}
	return r.managers.Kind.Exec.Ready
}

// usualLag returns the steady-state staleness limit, ignoring any user limit.
func (r *Run) usualLag() time.Duration {
	return disruption.WithoutUserLimit(r.run.Timing()).SteadyStateLimit()
}

// extendLimit postpones the recovery deadline. A user limit keeps its length, but starts to count that much later.
func (r *Run) extendLimit(by time.Duration) {
	promised := r.hasPromise()
	r.run.Recorder.UpdateTrial(func(t *trial.Record) {
		t.Limit += by
		if promised {
			t.Deferred += by
			t.Derived += by
		}
	})
}

// isPromiseTooShort reports whether the client has missed the user limit only because the limit was too short to observe a recovery. For
// example, the client may lack nothing but its next lease renewal.
func (r *Run) isPromiseTooShort() bool {
	t := r.trialRecord()
	if t.Fault == "" || t.Limit >= r.trialLimit() {
		return false
	}

	_, recovered := t.Recovery(r.run.Elapsed(), nil)
	if recovered || len(t.Samples) == 0 {
		return false
	}

	last := t.Samples[len(t.Samples)-1]
	return !slices.ContainsFunc(t.Gaps(last.State), r.isOverdue)
}

// isOverdue reports whether the client could have fixed the difference g from its baseline by now. It could not if it has to wait for a
// heartbeat, for an abandoned lease to expire, or for the workload to write an update.
func (r *Run) isOverdue(g trial.Gap) bool {
	if g.Fact == trial.Updates {
		return wasUpdated(r.managers, g.Item, r.trialRecord().From, r.run.Elapsed()-r.usualLag())
	}
	return !g.IsPeriodic()
}
