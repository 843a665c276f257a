package soak

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness"
)

// Summary is the result of a soak, or of several shards of one. Except for Speed, it depends on the runs
// alone, and not on how they were shared among machines. Times are in milliseconds.
type Summary struct {
	Version int    `json:"version"`
	Manager string `json:"manager"`
	Engine  string `json:"engine"`
	// Schedules is the number of runs, Virtual how long they took together by the engine's clock.
	Schedules int     `json:"schedules"`
	Virtual   float64 `json:"virtual_ms"`
	// Situations counts the distinct entries of [Line.Fresh]. It is zero unless the first release wrote the results.
	Situations int      `json:"situations"`
	Outcomes   Outcomes `json:"outcomes"`
	// Failures are grouped by check and kind of cause. Unexplained counts the remaining failures, which were not analysed because enough
	// failures with the same check and problem were, or because time ran out.
	Failures    []Group       `json:"failures"`
	Unexplained []Unexplained `json:"unexplained"`
	// Diagnoses groups the failures by key and diagnosis, and leaves out failures without a diagnosis. For a failure that was not shrunk,
	// the key is the name of its check.
	Diagnoses []Group `json:"diagnoses"`
	// Gone lists the lines of the known-failures file that matched no failure, except those that a scenario or another candidate may need.
	// Gone, NewFailures and Replacements are nil until [Summary.Compare] is called.
	Gone []string `json:"gone"`
	// NewFailures groups the failures that are not known, by key and diagnosis. A failure that was not shrunk is left out if failures with
	// the same check and problem were shrunk, and all of those are new.
	NewFailures []Group `json:"new_failures"`
	// Replacements maps each line of the known-failures file that hides several problems to the narrower lines to use instead.
	Replacements map[string][]string `json:"replacements"`
	// NotTested names the kinds of faults that never lasted long enough to test a recovery. It is empty if there are none.
	NotTested string `json:"not_tested,omitempty"`
	// Limits has a line of text for each limit that applies to the manager, which says whether the limit held.
	Limits []string `json:"limits,omitempty"`
	// Unjudged groups the runs that were skipped or not judged, by the first line of the reason.
	Unjudged   []Unjudged      `json:"unjudged"`
	Recoveries []FaultRecovery `json:"recoveries"`
	Bounds     []BoundUse      `json:"bounds"`
	Speed      Speed           `json:"speed"`
	// MissingShards lists the first few shards for which [Merge] found no run.
	MissingShards []Shard `json:"-"`
	// Unfinished lists the directories whose soak is still running, or was interrupted, killed, aborted or stopped by --first.
	Unfinished []string `json:"-"`
	// CutOff lists the directories whose soak has ended, but whose results file lacks some of its runs.
	CutOff []string `json:"-"`
	// Candidate is the name with which the proposed lines for the known-failures file begin. It is empty if they need no name.
	Candidate string `json:"-"`

	results []*harness.Result // sorted by seed; their failed verdicts are in cases
	cases   []failureCase     // sorted by seed
	idle    []string          // see [Line.IdleWatches]
	// isOfProgram means that the manager is a separate program.
	isOfProgram bool
	// needsShrinking means that some failures are new only because too few of their problem were shrunk.
	needsShrinking bool
}

// Outcomes counts the runs by outcome.
type Outcomes struct {
	Passed    int `json:"passed"`
	Failed    int `json:"failed"`
	NotJudged int `json:"not_judged"`
	Skipped   int `json:"not_asked"`
}

// Speed is when and how fast the runs were made.
type Speed struct {
	// Elapsed is the running time of the slowest shard. Busy is the sum of all run times.
	Elapsed float64 `json:"elapsed_ms"`
	Busy    float64 `json:"busy_ms"`
	// PerSecond is the number of runs per second across all shards. PerWorker is the rate of a single worker.
	PerSecond float64 `json:"per_second"`
	PerWorker float64 `json:"per_worker_second"`

	started time.Time // when the last shard started, or zero for a soak of an earlier release
}

// Group is the failures with the same check and the same kind of cause.
type Group struct {
	// Key identifies the group, here and in the file of known failures.
	Key   string `json:"key"`
	Check string `json:"oracle"`
	Kind  string `json:"kind"`
	// Count is the number of runs in the group. The other fields describe the run with the smallest seed.
	Count int    `json:"count"`
	Seed  uint64 `json:"seed"`
	// Evidence is the first line of the evidence, Cause the cause in a sentence; it is empty if none was found.
	Evidence string `json:"evidence"`
	Cause    string `json:"cause,omitempty"`
	// Rule, Diagnosis and Symptom are copied from the group's first [Failure]. Other runs may have other diagnoses; see
	// [Summary.Diagnoses].
	Rule      string `json:"rule,omitempty"`
	Diagnosis string `json:"diagnosis,omitempty"`
	Symptom   string `json:"symptom,omitempty"`
	// Baseline is copied from the group's first [Failure].
	Baseline string `json:"baseline,omitempty"`
	// File is the saved schedule, in the soak's directory. Again is the command that repeats the whole run.
	File   string `json:"file,omitempty"`
	Again  string `json:"again"`
	Status Status `json:"status,omitempty"`

	// againFromFile is the command that runs File, or "" if that file is missing. People see it in place of Again.
	againFromFile string
}

// Status says whether a group of failures is known. It is new if any of its failures is.
type Status string

// The statuses. A group has none until [Summary.Compare] is called.
const (
	New   Status = "new"
	Known Status = "known"
)

// Unexplained counts a check's failures that were not analysed.
type Unexplained struct {
	Check string `json:"oracle"`
	Count int    `json:"count"`
}

// Unjudged counts the runs that were skipped or not judged for one reason.
type Unjudged struct {
	Cause string `json:"cause"`
	Count int    `json:"count"`
	// Seed is the smallest seed, and Again the command that repeats its run.
	Seed  uint64 `json:"seed"`
	Again string `json:"again"`
}

// FaultRecovery summarizes how long views took to be fresh again after a fault.
type FaultRecovery struct {
	// Fault is the kind of the fault. It ends in ", healed" if the recoveries are measured from the end of the fault.
	Fault string `json:"fault"`
	// N is how many recoveries were measured, and Late is how many of them exceeded their failover bound. Late recoveries sort after all
	// others, and a quantile that falls on one is nil.
	N    int      `json:"n"`
	Late int      `json:"late"`
	P50  *float64 `json:"p50_ms"`
	P90  *float64 `json:"p90_ms"`
	P99  *float64 `json:"p99_ms"`
	Max  *float64 `json:"max_ms"`
	// Bound is the largest failover bound. Used is the largest fraction of its bound that any timely recovery took.
	Bound float64 `json:"allowance_ms"`
	Used  float64 `json:"used"`
}

// BoundUse describes how close the runs came to a bound: P50 and Max are fractions of it.
type BoundUse struct {
	Bound string  `json:"bound"`
	N     int     `json:"n"`
	P50   float64 `json:"p50"`
	Max   float64 `json:"max"`
	// Approached means that some run used at least half of the bound. A bound that no run approaches may be too generous.
	Approached bool `json:"approached"`
}

// approachThreshold is the fraction of a bound at which it counts as approached.
const approachThreshold = 0.5

// New returns the keys of the groups that are not known, and the checks of new failures that are in no group.
func (s *Summary) New() (keys []string) {
	for _, g := range slices.Concat(s.Failures, s.NewFailures) {
		if g.Status == New && !slices.Contains(keys, g.Key) {
			keys = append(keys, g.Key)
		}
	}
	return keys
}
