// Package shrink minimizes a failing schedule, and finds out when its failure became inevitable.
//
//	a failing schedule ──► fewer steps ──► fewer clusters, members ──► shorter, earlier ──► cause
//	                       ▲                                              │
//	                       └──────────── until nothing gets smaller ──────┘
//
// Each smaller schedule is run, and is kept if the same check still reports the same finding. As in QuickCheck and delta debugging, large
// reductions are tried first. The order is fixed, so the same runs give the same result. Start reading at [Shrinker.Shrink].
package shrink

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// Try runs a schedule, and blocks until the run is over or ctx ends. An error means that the run could not be completed.
type Try func(ctx context.Context, s schedule.Schedule) (*harness.Result, error)

// Shrinker shrinks schedules. Try is the only required field.
type Shrinker struct {
	Try Try
	// AtOnce is the maximum number of concurrent runs, by default 1. It affects neither the result nor the number of tries.
	AtOnce int
	// Limit is the maximum number of schedules to try while shrinking, by default 400. It does not apply to the search for the cause, which
	// takes a few dozen runs at most.
	Limit int
	// Confirm is how many more times a smaller schedule must fail before it is kept, by default 0. It helps where two runs of one schedule
	// may differ, as they can without a replay build.
	Confirm int
	// Match selects which failures of the check count, for example only those with a certain diagnosis. If it is nil, all failures count.
	Match func(record.Verdict) bool
	// Progress is called after each schedule that was tried, by one goroutine at a time. It may be nil.
	Progress func(Progress)
}

// Progress is how far a Shrinker has come.
type Progress struct {
	// Tries is how many schedules have been tried so far.
	Tries int
	// Best is the smallest failing schedule so far. Smaller reports whether the last try improved it.
	Best    schedule.Schedule
	Smaller bool
	// Cause means that shrinking is done and the search for the cause has begun.
	Cause bool
}

// Found is the result of shrinking: a small schedule that still fails.
type Found struct {
	// Schedule is ready to be saved. Its About field describes the failure, and its Run field holds the settings that reproduce it.
	Schedule schedule.Schedule
	// Check is the check that fails. Finding is set if that check distinguishes several findings.
	Check, Finding string
	// Result is the result of the shrunk schedule.
	Result *harness.Result
	// Tries is how many different schedules were tried.
	Tries int
	// Limited means that the limit was reached: the schedule may not be as small as it could be.
	Limited bool
	Cause   Cause

	match func(record.Verdict) bool // the Shrinker's Match
}

// DoesNotFailError means that the schedule to be shrunk does not fail, or that only other checks fail.
type DoesNotFailError struct {
	// Check is the name of the check that should have failed, or "" for any check.
	Check string
	// Others are the checks that did fail.
	Others []string
}

func (e *DoesNotFailError) Error() string {
	switch {
	case len(e.Others) > 0:
		return fmt.Sprintf("the schedule does not fail %s; it fails %s", e.Check, strings.Join(e.Others, ", "))
	case e.Check == "":
		return "the schedule does not fail: there is nothing to shrink"
	}
	return fmt.Sprintf("the schedule does not fail %s or any other check: there is nothing to shrink", e.Check)
}

// defaultLimit is the default Limit.
const defaultLimit = 400

// Shrink runs the schedule, shrinks it while the named check still reports the same finding, and finds the cause. An empty name means the
// first check that fails. The check's first finding is the one preserved. Shrink blocks until it is done or ctx ends. If the check does not
// fail to begin with, the error is a [DoesNotFailError]. If ctx ends, Shrink returns ctx's error and the best result so far, which may be
// empty.
func (sh Shrinker) Shrink(ctx context.Context, s schedule.Schedule, checkName string) (Found, error) {
	sh.AtOnce, sh.Limit = max(sh.AtOnce, 1), cmp.Or(sh.Limit, defaultLimit)
	s.Generated = true // a smaller schedule may miss the manager, and then counts as passing
	first, err := sh.runOriginal(ctx, s, checkName)
	switch {
	case ctx.Err() != nil:
		return Found{}, ctx.Err()
	case err != nil:
		return Found{}, fmt.Errorf("run the original schedule: %w", err)
	case first.Outcome != record.Failed && first.Outcome != record.Passed:
		return Found{}, fmt.Errorf("run the original schedule: %s: %s", rank.OutcomeText(first.Outcome), first.Cause)
	}
	failed := first.FailedChecks()
	if checkName == "" && len(failed) > 0 {
		checkName = failed[0]
	}
	found := Found{Check: checkName, match: sh.Match}
	if !found.Fails(first) {
		return Found{}, &DoesNotFailError{checkName, failed}
	}
	found.Finding = found.verdict(first).Finding
	x := &search{Shrinker: sh, ctx: ctx, fails: found.Fails, cache: map[string]*outcome{}}
	s.About, s.Run.Fails = nil, checkName
	x.best, x.result, x.tries = s, first, 1
	x.cache[s.String()] = &outcome{fails: true, counted: true}
	x.dropUnrelatedSteps(found.verdict(first).At - first.Record.ManagerReady)
	x.shrink()
	limited := x.limited
	cause := x.cause()
	found.Result, found.Tries, found.Limited, found.Cause = x.result, x.tries, limited, cause
	found.Schedule = found.annotate(x.best)
	return found, ctx.Err()
}

// ShrinkThenConfirm is like [Shrinker.Shrink], but confirms only the final schedule by a second run. If that run does not fail, the
// search was misled by chance, and starts again with Confirm set to 1. That is cheaper than Confirm if runs of one schedule rarely differ.
func (sh Shrinker) ShrinkThenConfirm(ctx context.Context, s schedule.Schedule, checkName string) (Found, error) {
	found, err := sh.Shrink(ctx, s, checkName)
	if ctx.Err() != nil {
		return found, err
	}
	if err == nil {
		if again, err := sh.Try(ctx, found.Schedule); err == nil && found.Fails(again) {
			return found, nil
		}
	}
	sh.Confirm = 1
	return sh.Shrink(ctx, s, checkName)
}

// Reuse takes a schedule that was shrunk for another failure, and finds the cause of the named check's failure in it, without shrinking it
// further. It returns false if that schedule does not show the failure, or if ctx ends.
func (sh Shrinker) Reuse(ctx context.Context, other Found, checkName string) (Found, bool) {
	if !(Found{Check: checkName, match: sh.Match}).Fails(other.Result) {
		return Found{}, false
	}
	sh.Limit = 1 // the one try confirms that the schedule shows the failure
	found, err := sh.Shrink(ctx, other.Schedule, checkName)
	return found, err == nil
}

// runOriginal runs the original schedule until it fails, at most 1+Confirm times.
func (sh Shrinker) runOriginal(ctx context.Context, s schedule.Schedule, checkName string) (r *harness.Result, err error) {
	for range 1 + sh.Confirm {
		r, err = sh.Try(ctx, s)
		if err != nil || (Found{Check: checkName, match: sh.Match}).Fails(r) || checkName == "" && r.Outcome == record.Failed {
			break
		}
	}
	return r, err
}

// Fails reports whether a run fails in the same way. A run that was not judged does not count.
func (f Found) Fails(r *harness.Result) bool {
	return r != nil && r.Outcome == record.Failed && f.verdict(r).Outcome == record.Failed
}

// Verdict returns the failed verdict that the shrunk schedule reproduces.
func (f Found) Verdict() record.Verdict { return f.verdict(f.Result) }

func (f Found) verdict(r *harness.Result) record.Verdict {
	for _, v := range r.Failed() {
		if v.Check == f.Check && (f.Finding == "" || v.Finding == f.Finding) && (f.match == nil || f.match(v)) {
			return v
		}
	}
	return record.Verdict{}
}

// shrink makes the schedule smaller until no pass finds anything more.
func (sr *search) shrink() {
	for {
		before := sr.best.String()
		sr.dropSteps()
		sr.dropClusters()
		sr.simplifyClusters()
		sr.shorten()
		// A failure may need only time. That is rare and needs a run of full length, so it is tried last, when the schedule is short.
		sr.dropAllSteps(sr.best.End())
		if sr.best.String() == before || sr.stopped() {
			return
		}
	}
}
