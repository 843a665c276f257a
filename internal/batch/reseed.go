package batch

import (
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file decides when a scenario that has passed is run again with further seeds.
//
// A client that uses the members in turn keeps returning to a faulty one, and its view stalls each time. Whether it recovers within its
// staleness limit depends on the order of gRPC's round robin, which stays the same throughout a run. So only further runs can show whether
// it passed by luck.

// maxRuns is the most seeds that are tried. Eight runs find a bug that shows in one run of three with a probability of 96 %.
const maxRuns = 8

// Reseed calls run with seed. If that run is in virtual time, and passes although one fault stalled its view several times, Reseed tries
// the next seeds too, until a run has a new failure or is not judged. It returns that run, or else the first run with a known failure, or
// else the first run. A run that is not judged never replaces a failure. The result includes the number of runs and their total wall-clock
// time.
//
// If the first run has a new failure of a check other than freshness, Reseed searches the next seeds for a run with the same failures and
// also a stale view. Otherwise the stale view would appear only after the user has accepted the first failure as known.
func Reseed(seed uint64, run func(seed uint64) *harness.Result) *harness.Result {
	return reseed(func() {}, seed, run, false)
}

// ReseedInTest is [Reseed] for a test. helper is its t.Helper, so that a failure points to the user's line and not to this function.
//
// It does not stop at a new failure, but runs all the seeds that the test will run once that failure is known. Otherwise the known lines
// that the test prints would lack the failures of the remaining seeds.
func ReseedInTest(helper func(), seed uint64, run func(seed uint64) *harness.Result) *harness.Result {
	helper()
	return reseed(helper, seed, run, true)
}

func reseed(helper func(), seed uint64, run func(seed uint64) *harness.Result, runsAllSeeds bool) *harness.Result {
	helper()
	result := run(seed)
	if !isDoubtfulPass(result) {
		return result
	}

	runs := 1
	wall := result.Wall
	chosen := 1 // which run produced result, counted from 1
	isSearching := func() bool { return chosen == 1 || isAccepted(result) }
	for runs < maxRuns && (isSearching() || runsAllSeeds && result.Outcome == record.Failed) {
		next := run(seed + uint64(runs))
		runs++
		wall += next.Wall
		if isSearching() && isWorse(next, result) {
			result = next
			chosen = runs
		}
	}

	result.Runs = runs
	result.Wall = wall
	if result.Outcome == record.Failed {
		result.LaterRuns = runs - chosen
	}
	return result
}

func isAccepted(r *harness.Result) bool { return r.Outcome == record.Passed || r.Known }

func isWorse(r, than *harness.Result) bool {
	if !isAccepted(than) {
		return addsStaleView(r, than)
	}
	// A known failure, or a run that is not judged, replaces a pass but never an earlier known failure.
	if r.Known || r.Outcome == record.NotJudged {
		return !than.Known
	}
	return r.Outcome == record.Failed
}

// addsStaleView reports whether r has every failure that the other run has, and also fails the freshness check.
func addsStaleView(r, to *harness.Result) bool {
	isMissing := func(v record.Verdict) bool {
		return !slices.ContainsFunc(r.Failed(), func(w record.Verdict) bool { return w.Rule == v.Rule && w.Diagnosis == v.Diagnosis })
	}
	return wasStale(r) && !slices.ContainsFunc(to.Failed(), isMissing)
}

func wasStale(r *harness.Result) bool {
	return slices.Contains(r.FailedChecks(), "freshness")
}

// isDoubtfulPass reports whether a run in virtual time may have passed the freshness check by luck, because one fault stalled its view
// several times. The run may have failed other checks.
func isDoubtfulPass(r *harness.Result) bool {
	judged := r.Outcome == record.Passed || r.Outcome == record.Failed
	if !judged || wasStale(r) {
		return false
	}
	if r.Record == nil || len(r.Trials) > 0 {
		return false
	}
	return r.Record.Timing.Virtual() && stalledRepeatedly(r.Record)
}

// SeedSummary has those fields of a result of [Reseed] that describe which seeds were run.
type SeedSummary struct {
	Outcome         record.Outcome
	Seed            uint64
	Runs, LaterRuns int
}

// SummarizeSeeds returns the summary of a result.
func SummarizeSeeds(r *harness.Result) SeedSummary {
	return SeedSummary{Outcome: r.Outcome, Seed: r.Seed, Runs: r.Runs, LaterRuns: r.LaterRuns}
}

// FirstSeed returns the seed that [Reseed] was called with.
func (s SeedSummary) FirstSeed() uint64 {
	if s.Runs <= 1 || s.Outcome == record.Passed {
		return s.Seed
	}
	return s.Seed - uint64(s.Runs-1-s.LaterRuns)
}

// Note returns sentences that explain the result; empty if there was only one run.
func (s SeedSummary) Note() string {
	reason := fmt.Sprintf("With seed %d, one fault stalled the view several times, so the next seeds were run too.", s.FirstSeed())
	switch {
	case s.Runs <= 1:
		return ""
	case s.Outcome == record.Passed:
		return fmt.Sprintf("%s None of the %d runs failed.", reason, s.Runs)
	case s.LaterRuns > 0:
		return fmt.Sprintf("%s This is the worst of the %d runs.", reason, s.Runs)
	case s.Outcome == record.Failed:
		return fmt.Sprintf("%s Seed %d failed, the last of %d runs.", reason, s.Seed, s.Runs)
	}
	return fmt.Sprintf("%s Seed %d was not judged, the last of %d runs.", reason, s.Seed, s.Runs)
}
