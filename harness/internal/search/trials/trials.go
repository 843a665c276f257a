// Package trials searches for the one request on which a fault harms a service or a job. A series makes some healthy runs, and then one
// trial for each kind of request. [ExecuteSeries] decides which runs are made, and [Run.Play] drives one of them.
//
// An interceptor in each member counts requests by kind, and can hand one to a fault (package rpc). Healthy runs yield a baseline and a
// plan (package trial). Each trial records the client's state, and one check compares that with the baseline (check/trials.go). A job is
// judged by its exits and the user's check instead (job_verdict.go).
package trials

import (
	"fmt"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/client/subprocess"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

// World holds the functions and settings of harness.World that a trial needs. This package cannot import harness.
type World struct {
	// Faults returns the faults that were injected so far, in that order.
	Faults func() []Fault
	// Cluster returns the cluster with this name.
	Cluster func(name string) *cluster.Cluster
	// Snapshot returns the record so far.
	Snapshot func() *record.Record
	// StartRival starts another manager, which contends for the same locks.
	StartRival func()
	// HealAll heals all faults that are active.
	HealAll func()
	// AwaitRecovery blocks until the managers have recovered, the recovery limit has passed, or done returns true.
	AwaitRecovery func(done func() bool)

	// HasCheck means that the user has given a check of the end state.
	HasCheck bool
	// AwaitCheck repeats the user's check until it passes, cannot be run, or still fails at the deadline, which counts from the run's
	// start. If the check does not apply, skip gives the reason.
	AwaitCheck func(deadline time.Duration) (last subprocess.CheckResult, skip runstate.SkipError)
	// CheckEndState runs the user's check, if there is one, and records its verdict.
	CheckEndState func()

	// Limit returns the user limit for recovering from the named fault, and whether the user has set one.
	Limit func(fault string) (limit time.Duration, promised bool)
	// LimitsByFault holds the user limits that were set for specific faults.
	LimitsByFault map[string]time.Duration
}

// Fault is a fault that was injected.
type Fault struct {
	Name    string // the kind of fault, such as RefuseRequest
	Text    string // as in a schedule, with its arguments
	Cluster string
	// Lingers reports whether the fault is still active. It may be nil.
	Lingers func() bool
}

// Profile is what healthy runs have shown about a client.
type Profile struct {
	// Setup is what the harness found out about the client while starting it. Trials reuse it, because a fault during startup may keep the
	// client from ever becoming ready.
	Setup *managers.Setup
	// Baseline is the state that the client has to get back to.
	Baseline trial.Baseline
	// Last is the state at the end of the healthy run.
	Last trial.State
	// Sites are the requests that a fault can hit.
	Sites []trial.Site
	// Startup is how long a manager took to send all of its startup requests, and Length is how long the whole run took.
	Startup, Length time.Duration
	// AllowsQuiet means that the user's probe succeeds even if no key is updated, so a trial may stop the updates of a range.
	AllowsQuiet bool
	// Job is what one healthy run of a job has sent. It is nil in a trial.
	Job *trial.JobTraffic
	// Writes counts the requests with which a job changed etcd.
	Writes int
	// Survived are the output lines with runtime errors that a job printed although it succeeded.
	Survived []string
	// CheckPassesAlone means that the user's check has passed without the job.
	CheckPassesAlone bool
}

// Run is one run of a series. Its other methods may be called only during [Run.Play].
type Run struct {
	// Healthy means that the run has no fault, and writes the Profile. A trial only reads the Profile.
	Healthy bool
	// MinLength is how long a healthy run lasts at least, after the client has started.
	MinLength time.Duration
	*Profile
	SkipCheck bool // skip the user's check, since it fails even without a fault
	Repeat    bool // the same trial has just failed
	// WithoutJob means that this healthy run only executes the user's check, and does not start the job.
	WithoutJob bool
	// MayStopEarly reports whether another trial of the job has already shown a "second run" failure.
	MayStopEarly func() bool

	run                *runstate.Run
	managers           *managers.Group
	world              World
	starts             []time.Duration // when each manager was started
	limitIncludesStart bool            // the time to start has been added to the trial's limit
}

// StartManager calls [managers.Group.Start], and records the time of the call.
func (r *Run) StartManager() (*managers.Manager, []*cluster.Cluster, error) {
	r.starts = append(r.starts, r.run.Elapsed())
	return r.managers.Start()
}

func (r *Run) fail(format string, args ...any) { r.run.Abort(fmt.Errorf(format, args...)) }

func (r *Run) must(err error) {
	if err != nil {
		r.run.Abort(err)
	}
}

func (r *Run) await(within time.Duration, holds func() bool) bool {
	held, err := r.run.Await(within, holds)
	r.must(err)
	return held
}
