package harness

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/judge/evidence"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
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
	// allowsQuiet means that the probe succeeds without any update, so a trial may keep a range quiet.
	allowsQuiet bool
	// job is nil unless the client is a job, which has only sites and a length besides.
	job *trial.JobTraffic
}

// trialRun is a world's part in a series of trials.
type trialRun struct {
	// healthy means that the run has no fault, and fills the lesson in. A trial only reads it.
	healthy bool
	*lesson
	skipCheck bool // the user's check fails without a fault
	repeat    bool // the same trial has just failed

	starts             []time.Duration // when each manager was started
	limitIncludesStart bool            // the time to start has been added to the trial's limit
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
	w.run.Recorder.StartTrial(trial.Record{Baseline: t.baseline, AllowsQuiet: t.allowsQuiet})
	for _, c := range w.clusters {
		cluster.Requests(c).Count(t.sites)
	}
	if t.setup != nil {
		w.managers.Adopt(t.setup)
	}

	if w.isVirtual() {
		// In virtual time the workload makes its first writes at this very instant. If one fell between a manager's read and its watch,
		// a healthy run could have a stale view, and no trial would then require a current one.
		w.Sleep(w.Timing().Observe)
	}
	w.scenario.Body(w)

	tooManyFaults := len(w.injected) > 1 && !w.hasTwoFaults()
	switch {
	case w.managers.Started() == 0 || tooManyFaults:
		w.fail("the body of a trial must call StartManager, and inject one fault")
	case w.candidate.isJob(): // StartManager has judged it
	case t.healthy:
		w.learn()
	default:
		w.finishTrial()
	}
}

func (w *World) isVirtual() bool { return w.Timing().Slack == 0 }

func (w *World) hasLocks() bool { return len(w.managers.Workload.Things) > 0 }

// trialRecord returns the trial's record so far. Later changes do not affect it.
func (w *World) trialRecord() *trial.Record {
	return run.FromRecord(w.run.Recorder, func(r *record.Record) *trial.Record { return r.Trial })
}

// learn watches the managers of a healthy run, and fills the lesson in.
func (w *World) learn() {
	if w.hasLocks() && w.managers.Started() == 1 {
		w.StartRival()
	}

	length := steadyTime
	if w.isVirtual() { // virtual time is cheap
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

	t := w.scenario.trial
	t.setup = w.managers.Setup()
	t.baseline = trial.Learn(states, late)
	t.length = w.Elapsed() - t.starts[0]
	t.sites = w.managers.Sites(ready)
	t.startup = w.startupTime(ready)
}

// startupTime returns how long a manager took at most to make each kind of request that came before all were ready.
func (w *World) startupTime(ready time.Duration) time.Duration {
	starts := w.scenario.trial.starts

	var longest time.Duration
	for _, c := range w.clusters {
		for _, kind := range cluster.Requests(c).Stats() {
			if kind.First <= ready {
				manager := min(kind.Manager, len(starts))
				longest = max(longest, kind.First-starts[manager-1])
			}
		}
	}
	return longest
}

// startTrial is StartManager in a trial. Without a fault so far, it blocks until the managers have what they had after a healthy start.
func (w *World) startTrial() {
	if !w.needsQuietStart() {
		w.startInstances()
		return
	}

	resume := w.quietAllKeys()
	w.startInstances()
	w.await(w.scenario.trial.length, w.isHit) // a read that has not come by then may need an update
	resume()
}

// startInstances starts the first manager, and its rival if there are locks.
func (w *World) startInstances() {
	disturbed := len(w.injected) > 0
	w.managers.Starting.Store(disturbed)

	first := w.startUnready(disturbed)
	if w.hasLocks() {
		w.await(w.scenario.trial.length, w.hasLeader) // the first manager is to be the leader, if it can
		rival := w.startUnready(disturbed)
		rival.Recorder.ManagerReady()
	}

	if !disturbed {
		w.awaitHealthyStart()
	}
	first.Recorder.ManagerReady()
}

// hasLeader reports whether a manager claims a lock.
func (w *World) hasLeader() bool {
	s, _ := w.managers.State(0)
	return s[trial.Item{Fact: trial.Leaders}] > 0
}

// awaitHealthyStart blocks until the managers have all of the baseline that needs no heartbeat, or their time to start is over.
func (w *World) awaitHealthyStart() {
	t := w.scenario.trial
	quick := trial.Baseline{Least: t.baseline.Least}.Without(trial.Item.IsSlow)
	earliest := slices.Max(t.starts) + t.startup

	started := w.await(max(t.length+steadyTime, w.readyWithin()), func() bool {
		if w.Elapsed() < earliest {
			return false
		}
		s, ok := w.managers.State(t.starts[0])
		return ok && len(quick.Gaps(s)) == 0
	})
	if !started {
		w.run.Note("the client has not started as it did in the healthy runs")
	}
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
	if err != nil && disturbed {
		checks := w.Snapshot().Checks
		if w.run.Cause() == nil && len(checks) > 0 {
			w.giveUpTrial(checks[len(checks)-1].Evidence)
		}
	}

	w.must(err)
	return m
}

// giveUpTrial ends a trial whose Go code has returned an error while it was starting, since only a supervisor could restart it.
func (w *World) giveUpTrial(why string) {
	w.run.Recorder.UpdateTrial(func(t *trial.Record) {
		t.Exits = 1
		t.Untested = why
	})
	w.Abort(run.SkipError(why))
}

// finishTrial waits until the fault has hit and ended, and then for the recovery.
func (w *World) finishTrial() {
	if !w.awaitHit() {
		return
	}

	w.run.Recorder.UpdateTrial(w.setGoal)
	w.awaitTrialRecovery()
	w.healAll()

	_, recovered := w.trialRecord().Recovery(w.Elapsed(), nil)
	if !recovered {
		return
	}

	w.learnRecovery()
	if !w.scenario.trial.skipCheck {
		w.checkEndState()
	}
}

// lastFault returns the fault that hits last. Of two, that is the one that was injected in advance.
func (w *World) lastFault() *Injection { return w.injected[0] }

// awaitHit blocks until the last fault has ended, and reports whether it has hit. Its request gets longer than the healthy run took, or
// than the recovery from a first fault.
func (w *World) awaitHit() bool {
	if len(w.injected) == 0 {
		return true
	}

	timeout := w.scenario.trial.length + steadyTime
	if w.hasTwoFaults() {
		w.awaitFirstRecovery()
		timeout = steadyTime
	}

	lingers := w.lastFault().plan.Lingers
	isOver := func() bool { return lingers == nil || !lingers() }
	w.await(timeout, func() bool { return isOver() || w.isHit() })

	ended := false
	if w.isHit() {
		ended = w.await(recoveryLimit, isOver)
	}
	if !ended {
		w.healAll()
		w.await(w.Bounds().LostLeader(), isOver)
	}

	return w.trialRecord().Untested == ""
}

// isHit reports whether the trial's last fault has got its request.
func (w *World) isHit() bool {
	if w.hasTwoFaults() {
		return w.trialRecord().SecondHit
	}
	return w.trialRecord().Event != ""
}

// awaitTrialRecovery samples the managers' state until they have recovered, or their time is up.
func (w *World) awaitTrialRecovery() {
	stop := w.startSampling()
	defer stop()

	if !w.awaitEndOfQuiet() {
		return
	}

	hasGivenUp := func() bool { return w.managers.Starting.Load() && w.managers.Returned() != nil }
	w.collectRecovery(hasGivenUp)
	if w.isPromiseTooShort() {
		limit := w.trialLimit()
		w.run.Recorder.UpdateTrial(func(t *trial.Record) { t.Limit = limit })
		w.collectRecovery(hasGivenUp)
	}

	if hasGivenUp() {
		w.giveUpTrial(w.managers.Returned().Error())
	}
}

// collectRecovery blocks until the managers have recovered, their time is up, or done holds. A program that was restarted meanwhile gets
// its time to start on top.
func (w *World) collectRecovery(done func() bool) {
	w.collect(w.newWait(evidence.Recovery, nil), done)

	t := w.scenario.trial
	if w.managers.LastExit() > 0 && !t.limitIncludesStart {
		t.limitIncludesStart = true
		w.extendLimit(w.readyWithin())
		w.collect(w.newWait(evidence.Recovery, nil), done)
	}
}
