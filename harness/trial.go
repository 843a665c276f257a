package harness

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/evidence"
	"github.com/stormwatch/stormwatch/harness/internal/intercept"
	"github.com/stormwatch/stormwatch/harness/internal/managers"
	"github.com/stormwatch/stormwatch/harness/internal/request"
	"github.com/stormwatch/stormwatch/harness/internal/run"
	"github.com/stormwatch/stormwatch/harness/internal/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has what a world does in a healthy run, and in a trial. trials.go makes these runs.

// lesson is what healthy runs have shown.
type lesson struct {
	setup    *managers.Setup
	baseline trial.Baseline
	sites    []trial.Site
	// startup is how long a manager took to make each kind of request of its start, and length how long the whole run took.
	startup, length time.Duration
}

// trialRun is a world's part in a series of trials.
type trialRun struct {
	// healthy means that the run has no fault, and fills the lesson in. A trial only reads it.
	healthy bool
	*lesson
	skipCheck bool // the user's check fails without a fault
	repeat    bool // the same trial has just failed

	starts []time.Duration // when each manager was started
}

const (
	// steadyTime is how long a healthy run lasts at least after the start: two heartbeats of 5 s.
	steadyTime = 11 * time.Second
	// recoveryLimit is how long a client has to recover, unless it promises otherwise. Safe settings may take a minute.
	recoveryLimit = 75 * time.Second
	// afterExpiry is how long it has at least once a lease has expired, since it may wait for that.
	afterExpiry = 30 * time.Second
)

// runTrial is the part of a healthy run or a trial during which the clusters run.
func (w *World) runTrial() {
	t := w.scenario.trial
	w.run.Recorder.StartTrial(trial.Record{Baseline: t.baseline})
	for _, c := range w.clusters {
		cluster.Requests(c).Count()
	}
	if !t.healthy {
		w.managers.Adopt(t.setup)
	}
	if w.Timing().Slack == 0 {
		// In virtual time the workload makes its first writes at this very instant. If one fell between a manager's read and its watch,
		// a healthy run could have a stale view, and no trial would then require a current one.
		w.Sleep(w.Timing().Observe)
	}
	switch w.scenario.Body(w); {
	case w.managers.Started() == 0 || len(w.injected) > 1:
		w.fail("the body of a trial must call StartManager, and inject one fault")
	case t.healthy:
		w.learn()
	default:
		w.finishTrial()
	}
}

func (w *World) sampleInterval() time.Duration { return w.Timing().Election / 4 }

// learn watches the managers of a healthy run, and fills the lesson in.
func (w *World) learn() {
	t, length := w.scenario.trial, steadyTime
	if len(w.managers.Workload.Things) > 0 && w.managers.Started() == 1 {
		w.StartRival()
	}
	if w.Timing().Slack == 0 { // virtual time is cheap
		length = max(length, w.Timing().Refresh+w.Bounds().Calm())
	}
	ready := w.Elapsed()
	var states []trial.State
	for w.Elapsed() < ready+length || len(states) < 2 {
		w.Sleep(w.sampleInterval())
		if s, ok := w.managers.State(ready); ok {
			states = append(states, s)
		}
	}
	late, _ := w.managers.State(ready + length/2)
	t.setup, t.baseline, t.length = w.managers.Setup(), trial.Learn(states, late), w.Elapsed()-t.starts[0]
	t.sites = w.managers.Sites(ready)
	for _, c := range w.clusters {
		for _, kind := range cluster.Requests(c).Stats() {
			if kind.First <= ready {
				t.startup = max(t.startup, kind.First-t.starts[min(kind.Manager, len(t.starts))-1])
			}
		}
	}
}

// startTrial is StartManager in a trial. Without a fault so far, it blocks until the managers have what they had after a healthy start.
func (w *World) startTrial() {
	t, disturbed := w.scenario.trial, len(w.injected) > 0
	w.managers.Starting.Store(disturbed)
	first := w.startUnready(disturbed)
	if len(w.managers.Workload.Things) > 0 {
		w.await(t.length, func() bool { // the first manager is to be the leader, if it can
			s, _ := w.managers.State(0)
			return s[trial.Item{Fact: trial.Leaders}] > 0
		})
		w.startUnready(disturbed).Recorder.ManagerReady()
	}
	quick := trial.Baseline{Least: t.baseline.Least}.Without(trial.Item.IsSlow)
	if !disturbed && !w.await(t.length+steadyTime, func() bool {
		s, ok := w.managers.State(t.starts[0])
		return ok && w.Elapsed() >= slices.Max(t.starts)+t.startup && len(quick.Gaps(s)) == 0
	}) {
		w.run.Note("the client has not started as it did in the healthy runs")
	}
	first.Recorder.ManagerReady()
}

// startManager is [managers.Group.Start], which a series needs the time of.
func (w *World) startManager() (*managers.Manager, []*Cluster, error) {
	if t := w.scenario.trial; t != nil {
		t.starts = append(t.starts, w.Elapsed())
	}
	return w.managers.Start()
}

// startUnready starts a manager without waiting for it. To report an error is no failure of a disturbed start, and ends the trial.
func (w *World) startUnready(disturbed bool) *managers.Manager {
	m, _, err := w.startManager()
	if failed := w.Snapshot().Checks; err != nil && disturbed && w.run.Cause() == nil && len(failed) > 0 {
		w.giveUpTrial(failed[len(failed)-1].Evidence)
	}
	w.must(err)
	return m
}

// giveUpTrial ends a trial whose Go code has returned an error while it was starting, since only a supervisor could restart it.
func (w *World) giveUpTrial(why string) {
	w.run.Recorder.UpdateTrial(func(t *trial.Record) { t.Exits, t.Untested = 1, why })
	w.Abort(run.SkipError(why))
}

// finishTrial waits until the fault has hit and ended, and then for the recovery.
func (w *World) finishTrial() {
	t := w.scenario.trial
	if !w.awaitHit() {
		return
	}
	w.run.Recorder.UpdateTrial(func(r *trial.Record) { w.setTerms(r, len(w.injected) > 0) })
	w.sample()
	sampling, stop := context.WithCancel(w.run.Context)
	defer stop()
	w.Go(func(context.Context) { run.Poll(sampling, w.sampleInterval(), w.sample) })
	returned := func() bool { return w.managers.Starting.Load() && w.managers.Returned() != nil }
	if w.collect(w.newWait(evidence.Recovery, nil), returned); w.excusePromise() {
		w.collect(w.newWait(evidence.Recovery, nil), returned)
	}
	if returned() {
		w.giveUpTrial(w.managers.Returned().Error())
	}
	stop()
	w.healAll()
	r := w.Snapshot()
	if _, recovered := r.Trial.Recovery(r.End, nil); recovered && !t.skipCheck {
		w.checkEndState()
	}
}

// excusePromise gives the client the limit that it would have without a promise, if it lacks nothing that it could have had by now: only
// a heartbeat, the end of an abandoned lease, or an update that nobody has written yet.
func (w *World) excusePromise() bool {
	t := w.Snapshot().Trial
	if t.Fault == "" || t.Limit >= w.trialLimit() || len(t.Samples) == 0 {
		return false
	}
	if slices.ContainsFunc(t.Gaps(t.Samples[len(t.Samples)-1].State), func(g trial.Gap) bool {
		if g.Fact == trial.Updates {
			return w.managers.WasUpdated(g.Item, t.From, w.Elapsed()-w.usualLag())
		}
		return !g.IsSlow() && g.Fact != trial.RenewedLeases
	}) {
		return false
	}
	if _, recovered := t.Recovery(w.Elapsed(), nil); recovered {
		return false
	}
	w.run.Recorder.UpdateTrial(func(t *trial.Record) { t.Limit = w.trialLimit() })
	return true
}

// awaitHit blocks until the trial's fault has ended, and reports whether it has hit. Its request gets longer than the healthy run took.
func (w *World) awaitHit() bool {
	if len(w.injected) == 0 {
		return true
	}
	fault, state := w.injected[0], func() *trial.Record {
		return run.FromRecord(w.run.Recorder, func(r *record.Record) *trial.Record { return r.Trial })
	}
	over := func() bool { return fault.plan.Lingers == nil || !fault.plan.Lingers() }
	w.await(w.scenario.trial.length+steadyTime, func() bool { return over() || state().Event != "" })
	if state().Event == "" || !w.await(recoveryLimit, over) {
		w.healAll()
		w.await(w.Bounds().LostLeader(), over)
	}
	return state().Untested == ""
}

// trialLimit returns how long a client has to recover without a promise.
func (w *World) trialLimit() time.Duration {
	return max(recoveryLimit, w.Timing().LeaseTTL+afterExpiry)
}

// usualLag returns how far a healthy client may lag behind, whatever it promises for a fault.
func (w *World) usualLag() time.Duration {
	b := w.Bounds()
	b.Timing.Within = 0
	return b.Usual()
}

// setTerms records what the client has to get back to from now on, and by when.
func (w *World) setTerms(t *trial.Record, hasFault bool) {
	lesson := w.scenario.trial
	t.From, t.Limit = w.run.Recorder.Now(), w.trialLimit()
	if !hasFault {
		t.Event, t.Limit = "no fault", lesson.length
		return
	}
	fault := w.injected[0]
	t.Fault, t.Event = fault.name, cmp.Or(t.Event, fault.String())
	if t.Fault == "LoseLease" {
		t.Event, t.Kind, t.HitAt = "etcd revoked its leases", request.Kind{Method: "LeaseGrant"}, fault.startedAt
	}
	started := slices.Max(lesson.starts) + 2*lesson.startup + w.usualLag() // it may be slower than it was
	if w.managers.Starting.Load() && t.HitAt <= started {
		t.Event += " at startup"
	}
	if within, promised := w.candidate.Within.forFault(t.Fault); promised {
		t.Limit = max(within, 2*w.usualLag()).Round(time.Second / 10) // it takes an update and a probe to prove a recovery
		if w.managers.Starting.Load() {
			t.Limit += lesson.startup.Round(time.Second)
		}
	}
	if t.Changed.Key != "" { // the load has stopped, and with it all that the client does in response
		t.Baseline = t.Without(func(i trial.Item) bool { return i.IsSlow() || i.Fact == trial.Updates || i.Fact == trial.Watches })
		t.Least[trial.Item{Fact: trial.Change, Cluster: fault.plan.Scope.Cluster}] = 1
		maps.DeleteFunc(t.Least, func(i trial.Item, _ int) bool { return i.Fact == trial.Views && i.Cluster != fault.plan.Scope.Cluster })
	}
}

// sample records the managers' state, if it has changed.
func (w *World) sample() {
	t := run.FromRecord(w.run.Recorder, func(r *record.Record) *trial.Record { return r.Trial })
	s, ok := w.managers.State(max(t.From, w.managers.LastExit()))
	repeated := slices.ContainsFunc(w.clusters, func(c *Cluster) bool {
		return slices.ContainsFunc(cluster.Requests(c).Stats(), func(kind intercept.Stats) bool {
			return kind.Kind == t.Kind && kind.Last > t.HitAt && (kind.Manager == t.Manager || t.Manager == 0)
		})
	})
	now := w.Elapsed()
	w.run.Recorder.UpdateTrial(func(t *trial.Record) {
		if t.Repeated = repeated; ok && (len(t.Samples) == 0 || !maps.Equal(s, t.Samples[len(t.Samples)-1].State)) {
			t.Samples = append(t.Samples, trial.Sample{At: now, State: s})
		}
	})
}
