// Package reseed decides when a scenario that has passed is run again.
//
// A client that takes the members in turn returns to a bad one, and stalls each time. Whether it gets away before its limit depends on the
// order of gRPC's round robin, which stays the same throughout a run. So only further runs can show whether it passed by luck.
package reseed

import (
	"fmt"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
)

// maxRuns finds a bug that shows in one run of three with a probability of 96 %.
const maxRuns = 8

// Run calls run with seed. If that run is in virtual time, and passes although one fault stalled its view several times, Run calls it with
// the next seeds too, until a run fails or is not judged. It returns that run, or else the first. The result of several runs has their
// number, and their total time on the wall clock.
func Run(seed uint64, run func(seed uint64) *harness.Result) *harness.Result {
	result := run(seed)
	if !isDoubtfulPass(result) {
		return result
	}

	runs := 1
	wall := result.Wall
	for runs < maxRuns && result.Outcome == record.Passed {
		next := run(seed + uint64(runs))
		runs++
		wall += next.Wall
		if next.Outcome == record.Failed || next.Outcome == record.NotJudged {
			result = next
		}
	}

	result.Runs = runs
	result.Wall = wall
	return result
}

func isDoubtfulPass(r *harness.Result) bool {
	if r.Outcome != record.Passed || r.Record == nil || len(r.Trials) > 0 {
		return false
	}
	return r.Record.Timing.Virtual() && stalledRepeatedly(r.Record)
}

// FirstSeed returns the seed that [Run] was called with, given the fields of its result.
func FirstSeed(outcome record.Outcome, seed uint64, runs int) uint64 {
	if runs <= 1 || outcome == record.Passed {
		return seed
	}
	return seed - uint64(runs-1)
}

// Note returns sentences that explain a result of [Run], given its fields; empty if there was only one run.
func Note(outcome record.Outcome, seed uint64, runs int) string {
	if runs <= 1 {
		return ""
	}

	first := FirstSeed(outcome, seed, runs)
	reason := fmt.Sprintf("Seed %d passed, but one fault stalled the view several times, so the next seeds were run too.", first)
	switch outcome {
	case record.Passed:
		return fmt.Sprintf("%s None of the %d runs failed.", reason, runs)
	case record.Failed:
		return fmt.Sprintf("%s Seed %d failed, the last of %d runs.", reason, seed, runs)
	}
	return fmt.Sprintf("%s Seed %d was not judged, the last of %d runs.", reason, seed, runs)
}
