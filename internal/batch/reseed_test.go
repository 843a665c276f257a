package batch

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/record"
)

// stalledRecord returns the record of a run with one long fault, during which the view has the given number of stalls. In each stall, the
// view shows an update 3 s late. The view shows the last update without delay.
func stalledRecord(stalls int) *record.Record {
	r := record.Empty()
	r.Timing = bound.Production()
	r.End = time.Minute
	r.Clusters = []record.Cluster{{Name: "alpha", Members: []string{"m1", "m2", "m3"}}}
	r.Tenures = []record.Tenure{{Cluster: "alpha", To: -1}}
	r.Faults = []record.Fault{{Name: "Isolate", From: 7 * time.Second, To: -1, Scope: record.Scope{Cluster: "alpha"}}}

	for i := range stalls + 3 {
		at := time.Duration(4*i) * time.Second
		change := record.Change{Subject: record.Subject{Name: "/key"}, Value: strconv.Itoa(i)}
		r.Commits = append(r.Commits, record.Commit{Begun: at, At: at, Cluster: "alpha", Subject: change.Subject, Value: change.Value})
		if 2 <= i && i < 2+stalls { // the first two updates arrive on time, which ends the manager's startup
			at += 3 * time.Second
		}
		r.Views = append(r.Views, record.View{At: at, Cluster: "alpha", Changes: []record.Change{change}})
	}
	return r
}

func TestOnlyDoubtfulPassIsRepeated(t *testing.T) {
	realTime := stalledRecord(2)
	realTime.Timing.Slack = time.Millisecond

	retried := stalledRecord(1) // the stall lasts from 10 s to 11 s
	retried.Watches = []record.Watch{
		{Cluster: "alpha", Closed: 10100 * time.Millisecond},
		{Cluster: "alpha", Closed: 10900 * time.Millisecond},
	}
	left := stalledRecord(1)
	left.Watches = []record.Watch{retried.Watches[0], retried.Watches[0]}

	for _, c := range []struct {
		name     string
		first    *record.Record
		outcomes map[uint64]record.Outcome // the outcome of each seed; a seed that is not listed passes
		known    []uint64                  // the seeds whose runs have a known failure
		stale    uint64                    // the seed whose run fails the freshness check
		calls    int
		seed     uint64
		note     string
	}{
		{name: "does not repeat a pass with only one stall", first: stalledRecord(1), calls: 1, seed: 5},
		{name: "does not repeat a pass with one stall in which two watches end at the same time", first: left, calls: 1, seed: 5},
		{
			name:  "repeats a pass with one stall in which two watches end at different times",
			first: retried, calls: 8, seed: 5, note: "None of the 8 runs failed.",
		},
		{name: "does not repeat a pass with two stalls in real time", first: realTime, calls: 1, seed: 5},
		{name: "does not repeat a first run that fails the freshness check", first: stalledRecord(2), stale: 5, calls: 1, seed: 5},
		{
			name:  "repeats a run that fails another check until a seed also fails the freshness check",
			first: stalledRecord(2), outcomes: map[uint64]record.Outcome{5: record.Failed}, stale: 7,
			calls: 3, seed: 7, note: "Seed 7 failed",
		},
		{
			name:  "returns the first run when it has two stalls and all eight seeds pass",
			first: stalledRecord(2), calls: 8, seed: 5, note: "None of the 8 runs failed.",
		},
		{
			name:  "returns the first pass when a later seed is skipped",
			first: stalledRecord(2), outcomes: map[uint64]record.Outcome{12: record.Skipped},
			calls: 8, seed: 5, note: "None of the 8 runs failed.",
		},
		{
			name:  "stops at the first later seed that fails and returns its run",
			first: stalledRecord(2), outcomes: map[uint64]record.Outcome{7: record.Failed},
			calls: 3, seed: 7, note: "Seed 7 failed, the last of 3 runs.",
		},
		{
			name:  "tries all eight seeds and returns the first run when that run has a known failure",
			first: stalledRecord(2), known: []uint64{5, 6}, calls: 8, seed: 5, note: "worst of the 8 runs.",
		},
		{
			name:  "tries all eight seeds and returns the first known failure instead of the earlier pass",
			first: stalledRecord(2), known: []uint64{7, 8}, calls: 8, seed: 7, note: "worst of the 8 runs.",
		},
		{
			name:  "stops at a new failure and returns it instead of an earlier known failure",
			first: stalledRecord(2), known: []uint64{5, 6}, outcomes: map[uint64]record.Outcome{7: record.Failed},
			calls: 3, seed: 7, note: "Seed 7 failed, the last of 3 runs.",
		},
		{
			name: "keeps a known failure when a later run is not judged", first: stalledRecord(2), known: []uint64{5},
			outcomes: map[uint64]record.Outcome{6: record.NotJudged}, calls: 8, seed: 5, note: "worst of the 8 runs.",
		},
		{
			name:  "stops at a run that is not judged and returns it instead of the earlier pass",
			first: stalledRecord(2), outcomes: map[uint64]record.Outcome{6: record.NotJudged},
			calls: 2, seed: 6, note: "Seed 6 was not judged, the last of 2 runs.",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			calls := 0
			r := Reseed(5, func(seed uint64) *harness.Result {
				require.EqualValues(t, 5+calls, seed)
				calls++

				result := &harness.Result{Seed: seed, Outcome: record.Passed, Record: stalledRecord(0), Wall: time.Second}
				if seed == 5 {
					result.Record = c.first
				}
				if outcome, ok := c.outcomes[seed]; ok {
					result.Outcome = outcome
				}
				if slices.Contains(c.known, seed) {
					result.Outcome = record.Failed
					result.Known = true
				}
				if seed == c.stale {
					result.Outcome = record.Failed
					result.Verdicts = []record.Verdict{{Check: "freshness", Outcome: record.Failed}}
				}
				return result
			})

			require.Equal(t, c.calls, calls)
			require.Equal(t, c.calls, max(r.Runs, 1))
			require.Equal(t, c.seed, r.Seed)
			require.Equal(t, time.Duration(calls)*time.Second, r.Wall)
			require.EqualValues(t, 5, SummarizeSeeds(r).FirstSeed())

			note := SummarizeSeeds(r).Note()
			require.Equal(t, c.note == "", note == "", note)
			require.Contains(t, note, c.note)
		})
	}
}

func TestGoTestRunsAllSeedsAfterAFailure(t *testing.T) {
	var seeds []uint64
	result := ReseedInTest(t.Helper, 1, func(seed uint64) *harness.Result {
		seeds = append(seeds, seed)
		if seed == 1 {
			return &harness.Result{Seed: seed, Outcome: record.Passed, Record: stalledRecord(2)}
		}
		return &harness.Result{Seed: seed, Outcome: record.Failed}
	})
	require.Len(t, seeds, maxRuns)
	require.EqualValues(t, 2, result.Seed)
	require.EqualValues(t, 1, SummarizeSeeds(result).FirstSeed())
}
