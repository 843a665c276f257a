package trials

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

const (
	// steadyTime is the minimum length of a healthy run after the client has started. It covers two heartbeats at an interval of 5 s.
	steadyTime = 11 * time.Second
	// RecoveryLimit is how long a client has to recover if the user sets no limit. A correct client with conservative settings may need a
	// minute.
	RecoveryLimit = 75 * time.Second
	// afterExpiry is the minimum time that a client gets to recover after its old lease has expired, since it may wait for that expiry.
	afterExpiry = 30 * time.Second
)

// Play calls a scenario's body on running clusters, and then completes the healthy run or the trial.
func (r *Run) Play(group *managers.Group, world World, body func()) {
	r.run = group.Run
	r.managers = group
	r.world = world

	start := trial.Record{Baseline: r.Baseline, AllowsQuiet: r.AllowsQuiet}
	if r.managers.Kind.Exec.Job {
		start.Job = &trial.JobRecord{}
	}
	r.run.Recorder.StartTrial(start)
	for _, c := range r.managers.Clusters {
		cluster.Requests(c).Count(r.Sites)
	}
	if r.Setup != nil {
		r.managers.Adopt(r.Setup)
	}

	if r.run.Timing().Virtual() {
		// In virtual time the workload makes its first writes at this very instant. If one fell between a manager's read and its watch,
		// a healthy run could have a stale view, and no trial would then require a current one.
		r.must(r.run.Sleep(r.run.Timing().Observe))
	}
	body()

	tooManyFaults := len(r.world.Faults()) > 1 && !r.hasTwoFaults()
	switch {
	case r.managers.Started() == 0 || tooManyFaults:
		r.fail("the body of a trial must call StartManager, and inject one fault")
	case r.managers.Kind.Exec.Job: // RunJob has already judged the job
	case r.Healthy:
		r.learn()
	default:
		r.finishTrial()
	}
}

func (r *Run) hasRival() bool {
	return len(r.managers.Workload.Locks) > 0 && !r.managers.Kind.StartsOnce
}

// trialRecord returns the trial's record so far. Later changes do not affect it.
func (r *Run) trialRecord() *trial.Record {
	return runstate.FromRecord(r.run.Recorder, func(r *record.Record) *trial.Record { return r.Trial })
}

// learn observes the managers during a healthy run, and stores what they do in the profile.
func (r *Run) learn() {
	if r.hasRival() && r.managers.Started() == 1 {
		r.world.StartRival()
	}

	length := max(steadyTime, r.MinLength)
	if r.run.Timing().Virtual() { // virtual time is cheap
		length = max(length, r.run.Timing().Refresh+r.run.Bounds().DeliveryTime())
	}

	ready := r.run.Elapsed()
	var states []trial.State
	for r.run.Elapsed() < ready+length || len(states) < 2 {
		r.must(r.run.Sleep(r.sampleInterval()))
		if s, ok := stateOf(r.managers, ready); ok {
			states = append(states, s)
		}
	}
	late, _ := stateOf(r.managers, ready+length/2)

	r.Setup = r.managers.Setup()
	r.Baseline = trial.Learn(states, late)
	r.Last = states[len(states)-1]
	r.Length = r.run.Elapsed() - r.starts[0]
	r.Sites = sitesOf(r.managers, ready)
	r.Startup = r.startupTime(ready)
}

// startupTime returns the longest time from a manager's start to its first request of some kind. It considers only the kinds of request
// that first appeared before ready.
func (r *Run) startupTime(ready time.Duration) time.Duration {
	var longest time.Duration
	for _, c := range r.managers.Clusters {
		for _, kind := range cluster.Requests(c).Stats() {
			if kind.First <= ready {
				manager := min(kind.Manager, len(r.starts))
				longest = max(longest, kind.First-r.starts[manager-1])
			}
		}
	}
	return longest
}

// StartTrial starts the managers of a trial. If no fault has been injected yet, it blocks until they reach the state that they had after
// starting in the healthy runs.
func (r *Run) StartTrial() {
	if !r.needsQuietStart() {
		r.startInstances()
		return
	}

	resume := r.QuietAllKeys()
	r.startInstances()
	r.await(r.Length, r.isHit) // if the read has not come by then, it may need an update to trigger it
	resume()
}

// startInstances starts the first manager, and its rival if there are locks.
func (r *Run) startInstances() {
	disturbed := len(r.world.Faults()) > 0
	r.managers.Starting.Store(disturbed)

	first := r.startUnready(disturbed)
	if r.hasRival() {
		r.await(r.Length, r.hasLeader) // give the first manager a chance to become the leader
		rival := r.startUnready(disturbed)
		rival.Recorder.ManagerReady()
	}

	if !disturbed {
		r.awaitHealthyStart()
	}
	first.Recorder.ManagerReady()
}

// hasLeader reports whether a manager claims a lock.
func (r *Run) hasLeader() bool {
	s, _ := stateOf(r.managers, 0)
	return s[trial.Item{Fact: trial.Leaders}] > 0
}

// awaitHealthyStart blocks until the managers have reached their baseline, or a timeout passes. It does not wait for the items that only
// come with a heartbeat, such as lease renewals.
func (r *Run) awaitHealthyStart() {
	quick := trial.Baseline{Least: r.Baseline.Least}.Without(trial.Item.IsSlow)
	earliest := slices.Max(r.starts) + r.Startup

	started := r.await(max(r.Length+steadyTime, r.readyWithin()), func() bool {
		if r.run.Elapsed() < earliest {
			return false
		}
		s, ok := stateOf(r.managers, r.starts[0])
		return ok && len(quick.Gaps(s)) == 0
	})
	if !started {
		r.run.Note("the client has not started as it did in the healthy runs")
	}
}

// startUnready starts a manager without waiting for it to become ready. If a fault is active (disturbed), the manager may return an error
// from its start. The trial then ends as skipped, and not as failed.
func (r *Run) startUnready(disturbed bool) *managers.Manager {
	m, _, err := r.StartManager()
	if err != nil && disturbed {
		checks := r.world.Snapshot().Requirements
		if r.run.Cause() == nil && len(checks) > 0 {
			r.giveUpTrial(checks[len(checks)-1].Evidence)
		}
	}

	r.must(err)
	return m
}

// giveUpTrial skips the trial because a manager written in Go returned an error while starting. That is correct behaviour, but only a
// supervisor could restart the manager.
func (r *Run) giveUpTrial(why string) {
	r.run.Recorder.UpdateTrial(func(t *trial.Record) {
		t.Exits = 1
		t.Untested = why
	})
	r.run.Abort(runstate.SkipError(why))
}

// finishTrial waits until the fault has hit and ended, and then for the recovery.
func (r *Run) finishTrial() {
	if !r.awaitHit() {
		return
	}

	r.run.Recorder.UpdateTrial(r.setGoal)
	r.awaitTrialRecovery()
	r.world.HealAll()

	r.learnRecovery()

	_, recovered := r.trialRecord().Recovery(r.run.Elapsed(), nil)
	if recovered && !r.SkipCheck {
		r.world.CheckEndState()
	}
}

// lastFault returns the fault that hits last. That is always the first one injected, because a trial with two faults sets the trap for its
// second fault in advance.
func (r *Run) lastFault() Fault { return r.world.Faults()[0] }

// awaitHit blocks until the trial's last fault has ended, and reports whether it hit a request. It waits for that request somewhat longer
// than a healthy run took or, with two faults, than the recovery from the first.
func (r *Run) awaitHit() bool {
	if len(r.world.Faults()) == 0 {
		return true
	}

	timeout := r.Length + steadyTime
	if r.hasTwoFaults() {
		r.awaitFirstRecovery()
		timeout = steadyTime
	}

	lingers := r.lastFault().Lingers
	isOver := func() bool { return lingers == nil || !lingers() }
	r.await(timeout, func() bool {
		isHit := r.isHit()
		// A fault that is still waiting after the startup hits a running client, which may not give up.
		if !isHit && !isOver() && r.run.Elapsed() > r.startupEnd() {
			r.managers.Starting.Store(false)
		}
		return isOver() || isHit
	})

	ended := false
	if r.isHit() {
		ended = r.await(RecoveryLimit, isOver)
	}
	if !ended {
		r.world.HealAll()
		r.await(r.run.Bounds().LostLeader(), isOver)
	}

	return r.trialRecord().Untested == ""
}

// isHit reports whether the trial's last fault has hit its request.
func (r *Run) isHit() bool {
	if r.hasTwoFaults() {
		return r.trialRecord().SecondHit
	}
	return r.trialRecord().Event != ""
}

// awaitTrialRecovery samples the managers' state until they have recovered, or their time is up.
func (r *Run) awaitTrialRecovery() {
	stop := r.startSampling()
	defer stop()

	if !r.awaitEndOfQuiet() {
		return
	}

	hasGivenUp := func() bool { return r.managers.Starting.Load() && r.managers.Returned() != nil }
	r.collectRecovery(hasGivenUp)
	if r.isPromiseTooShort() {
		limit := r.trialLimit()
		r.run.Recorder.UpdateTrial(func(t *trial.Record) {
			t.Grace += limit - t.Limit
			t.Limit = limit
		})
		r.collectRecovery(hasGivenUp)
	}

	if hasGivenUp() {
		r.giveUpTrial(r.managers.Returned().Error())
	}
}

// collectRecovery blocks until the managers have recovered, the limit has passed, or done returns true. If a program was restarted
// meanwhile, the limit is extended once by its startup time.
func (r *Run) collectRecovery(done func() bool) {
	r.world.AwaitRecovery(done)

	if r.managers.LastExit() > 0 && !r.limitIncludesStart {
		r.limitIncludesStart = true
		r.extendLimit(r.readyWithin())
		r.world.AwaitRecovery(done)
	}
}
