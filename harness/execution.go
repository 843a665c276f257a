package harness

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/gobuild"
)

// This file has what surrounds the steps of a run: the engine, the world, and the end of the record. The steps are in execute.go.

// execution is the raw result of a run, before it is judged.
type execution struct {
	result     *Result // has only the fields that identify the run, and Wall
	record     *record.Record
	placing    placing
	endedEarly bool          // the scenario's body was aborted instead of returning
	exited     bool          // the Go code was ended like a process, so its remaining goroutines are no leak
	stalled    *StalledError // nil if there was no excessive scheduling delay
	invalid    error         // why the run cannot be judged; nil if it can
	lateTimers []string      // the functions that timers started after the search for leaks, and that still ran at the end
}

func (ran execution) ignoresLeftovers() bool {
	return ran.record.Scenario.IgnoresClose || ran.record.Trial != nil || ran.exited
}

// recordRun calls steps with a new world on the engine's clock, and returns what was recorded. steps must close the world.
// It is called a second time, with another world, if the manager needs all members in order to start; see retryBlockedStart.
func recordRun(ctx context.Context, e Engine, s Scenario, c Candidate, o Options, steps func(*World)) execution {
	began := time.Now()
	result := newResult(e, s, c, o)
	attempt := func(s Scenario) execution { return onEngine(ctx, e, s, c, o, steps) }
	ran := retryBlockedStart(ctx, s.forCandidate(c), c, attempt)
	result.Wall = time.Since(began)
	ran.result = result
	// The cause of a canceled run is the cancellation, even if the run also had a scheduling delay.
	if ctx.Err() != nil {
		ran.stalled = nil
	}
	return ran
}

// onEngine calls inNewWorld on the engine's clock, and adds the engine's own reasons not to judge the run.
func onEngine(ctx context.Context, e Engine, s Scenario, c Candidate, o Options, steps func(*World)) execution {
	ran := execution{record: record.Empty()}
	runErr := e.Run(func() {
		runstate.RefusedLookup.Store(false)
		ran = inNewWorld(ctx, e, s, c, o, steps)
		if runstate.RefusedLookup.Load() && len(ran.record.Connections) == 0 && ran.invalid == nil {
			ran.invalid = runstate.ErrNeedsLookup
		}
		if c.kind().StartsOnce && e.Timing().Virtual() {
			runstate.SkipGracePeriod.Store(true)
		}
	})
	if ran.invalid == nil {
		ran.invalid = engineError(ran, runErr)
	}
	if leak, _ := errors.AsType[runstate.LeakError](runErr); leak.OnlyTimers && !ran.ignoresLeftovers() && len(ran.record.Left) == 0 {
		ran.lateTimers = leak.Functions
	}
	return ran
}

// inNewWorld calls steps with a new world, and then finishes the record. It is called on the engine's clock.
func inNewWorld(ctx context.Context, e Engine, s Scenario, c Candidate, o Options, steps func(*World)) (ran execution) {
	w, err := newWorld(ctx, e, s, c, o)
	if err != nil {
		return execution{record: record.Empty(), invalid: err}
	}
	w.demands.SkipUntested = s.SkipUntested
	w.demands.MustHit = s.MustHit
	w.demands.IgnoresClose = w.managers.Kind.StartsOnce
	if gobuild.IsReplayBuild() && w.Timing().Virtual() {
		w.managers.PaceLoops()
	}
	stopWatch := watchStalls(w.Timing().Slack, w.toleratedStalls(), pathLength(e), w.run)
	// Deferred, since the scenario's body may also end in runtime.Goexit, as it does when it calls FailNow of a test.
	defer func() {
		ran = execution{record: w.run.Recorder.Finish(), placing: w.placing, endedEarly: w.endedEarly, exited: w.managers.HasExited("")}
		stalled := stopWatch()
		w.demands.WrittenKeys = w.followedWrittenKeys(ran.record)
		ran.record.Scenario = w.demands
		// A view that drops an entry after a fault counts as stalled, which is known only from the finished record. The requirements were
		// evaluated during the run, so evaluate them again.
		if check.DropsFacts(ran.record) {
			ran.record.Requirements, _ = check.JudgeRequirements(ran.record)
		}
		ran.invalid = runstate.WithResourceAdvice(w.run.Cause(), w.run.Dir)
		ran.stalled = w.withStarvation(ran.record, stalled)
		if s.onEnd != nil {
			s.onEnd(ran.record)
		}
	}()
	steps(w)
	return ran
}

// engineError returns runErr, the error from Engine.Run, if it is a reason not to judge the run. Goroutines that the manager has leaked
// also cause such an error, but they are no such reason. They are already recorded as the manager's failure, unless the run ignores leaks.
func engineError(ran execution, runErr error) error {
	rec := ran.record
	leak, isLeak := errors.AsType[runstate.LeakError](runErr)
	var stuck interface{ Stuck() bool }
	isStuck := errors.As(runErr, &stuck) && stuck.Stuck()
	if isLeak && ran.ignoresLeftovers() {
		return nil
	}
	if isStuck {
		return runErr
	}

	// A timer may fire after the search for leaks, so that its function still runs when the run ends. The record is complete by then, and
	// a timer that fired a little later would not be noticed either.
	if leak.OnlyTimers {
		return nil
	}
	if rec.Scenario.IgnoresClose {
		return runErr
	}

	leaked := len(rec.Left) > 0 || rec.ManagerClose >= 0 && rec.ManagerClosed < 0
	if leaked {
		return nil
	}
	if len(leak.Functions) > 0 {
		return fmt.Errorf("these functions were still running at the end of the run: %s; "+
			"make them return when the client is closed, and stop any timer that starts them; "+
			"if your code is meant to run until its process exits, set StartsOnce in its Candidate", strings.Join(leak.Functions, ", "))
	}
	return runErr
}
