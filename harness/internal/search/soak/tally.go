package soak

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/clause"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report/page"
)

// tally adds up the lines of the shards of one soak. The order of the lines does not matter.
type tally struct {
	digests    map[uint64]source   // by seed
	failures   map[uint64]*failure // by seed
	alike      map[string][]uint64 // the smallest seeds with each combination of problems, in order; see addFailure
	unjudged   map[string]*Unjudged
	seeds      map[string]map[uint64]bool // the seeds that have a line, by directory
	situations map[string]bool
	outlasted  map[string]bool        // Line.Outlasted, merged over all runs
	idle       []string               // Line.IdleWatches of all runs, sorted and each once
	recoveries map[string]*recoveries // by FaultRecovery.Fault
	margins    map[string][]float64   // by bound
	limits     clause.Summary
	results    []*harness.Result
	outcomes   Outcomes
	virtual    int64 // total run time in microseconds; an integer, so that the sum does not depend on the order
	busy       float64
}

// source is the digest of a seed's run, and the directory in which its line was found.
type source struct{ digest, dir string }

// failure holds the parts of a failed run that the summary needs.
type failure struct {
	failed    []Failure // each Evidence is cut to its first line
	explained []Explained
	again     string
	dir       string // the directory of its soak
}

// recoveries are the recoveries from one kind of fault.
type recoveries struct {
	took        []float64
	late        int
	bound, used float64
}

func newTally() *tally {
	return &tally{
		digests: map[uint64]source{}, failures: map[uint64]*failure{}, unjudged: map[string]*Unjudged{}, situations: map[string]bool{},
		recoveries: map[string]*recoveries{}, margins: map[string][]float64{}, outlasted: map[string]bool{},
		seeds: map[string]map[uint64]bool{}, alike: map[string][]uint64{},
	}
}

// add adds a line of the soak in a directory. A seed that comes twice counts once; it is an error if its runs differ.
func (t *tally) add(dir string, l Line) error {
	if t.seeds[dir] == nil {
		t.seeds[dir] = map[uint64]bool{}
	}
	t.seeds[dir][l.Seed] = true
	if before, twice := t.digests[l.Seed]; twice {
		if before.digest != l.Digest {
			return fmt.Errorf("seed %d has two runs that differ: digest %s in %s, %s in %s; only a replay build is fully repeatable",
				l.Seed, before.digest, before.dir, l.Digest, dir)
		}
		if f, failed := t.failures[l.Seed]; failed && len(l.Explained) > len(f.explained) {
			// This is the second copy of the run's line, which was written once the causes of its failures had been found.
			t.failures[l.Seed] = failureOf(dir, l)
		}
		return nil
	}
	t.digests[l.Seed] = source{l.Digest, dir}
	t.virtual += int64(math.Round(l.Virtual * 1000))
	t.busy += l.Wall
	t.results = append(t.results, resultOf(l))
	t.count(dir, l)
	t.limits.Add(fmt.Sprint("seed ", l.Seed), l.Limits)
	for _, s := range l.Fresh {
		t.situations[s] = true
	}
	for kind, outlasted := range l.Outlasted {
		t.outlasted[kind] = t.outlasted[kind] || outlasted
	}
	t.idle = slices.Compact(slices.Sorted(slices.Values(append(t.idle, l.IdleWatches...))))
	for _, one := range l.Recoveries {
		t.addRecovery(one)
	}
	for _, m := range l.Margins {
		t.margins[m.Bound] = append(t.margins[m.Bound], m.Used)
	}
	return nil
}

// count counts the outcome of a line.
func (t *tally) count(dir string, l Line) {
	switch l.Outcome {
	case record.Passed:
		t.outcomes.Passed++
		return
	case record.Failed:
		t.outcomes.Failed++
		t.addFailure(dir, l)
		return
	case record.Skipped:
		t.outcomes.Skipped++
	default:
		t.outcomes.NotJudged++
	}
	cause := firstLine(l.Cause)
	u := t.unjudged[cause]
	if u == nil {
		u = &Unjudged{Cause: cause, Seed: l.Seed, Again: l.Again}
		t.unjudged[cause] = u
	}
	u.Count++
	if l.Seed < u.Seed {
		u.Seed, u.Again = l.Seed, l.Again
	}
}

// detailedRuns is for how many runs with the same problems a summary keeps the details. No output shows more.
const detailedRuns = page.MaxRuns

// addFailure adds a failed run. To save memory in a long soak, a run that no output can show shares the details of an earlier seed with the
// same problems.
func (t *tally) addFailure(dir string, l Line) {
	t.failures[l.Seed] = failureOf(dir, l)
	if len(l.Explained) > 0 {
		return
	}

	var verdicts []record.Verdict
	for _, f := range l.Failed {
		verdicts = append(verdicts, f.verdict())
	}
	problems := rank.Signature(verdicts)
	seeds := t.alike[problems]
	i, _ := slices.BinarySearch(seeds, l.Seed)
	seeds = slices.Insert(seeds, i, l.Seed)
	if len(seeds) > detailedRuns {
		t.share(seeds[detailedRuns], seeds[detailedRuns-1])
		seeds = seeds[:detailedRuns]
	}
	t.alike[problems] = seeds
}

// share lets a seed use the details of another, unless the causes of either have been found meanwhile.
func (t *tally) share(seed, other uint64) {
	if len(t.failures[seed].explained)+len(t.failures[other].explained) == 0 {
		t.failures[seed] = t.failures[other]
	}
}

func failureOf(dir string, l Line) *failure {
	f := &failure{explained: l.Explained, again: l.Again, dir: dir}
	for _, v := range l.Failed {
		v.Evidence = strings.Clone(firstLine(v.Evidence))
		f.failed = append(f.failed, v)
	}
	return f
}

func (t *tally) addRecovery(one Recovery) {
	from := one.Fault
	if one.Healed {
		from += ", healed"
	}
	r := t.recoveries[from]
	if r == nil {
		r = &recoveries{}
		t.recoveries[from] = r
	}
	r.bound = max(r.bound, one.Bound)
	if one.Took < 0 {
		r.late++
		return
	}
	r.took = append(r.took, one.Took)
	if one.Bound > 0 {
		r.used = max(r.used, one.Took/one.Bound)
	}
}

// summary is what the lines so far add up to.
func (t *tally) summary() *Summary {
	s := &Summary{
		Version: Version, Schedules: len(t.digests), Virtual: float64(t.virtual) / 1000, Situations: len(t.situations),
		Outcomes: t.outcomes,
		Unjudged: []Unjudged{}, Recoveries: []FaultRecovery{}, Bounds: []BoundUse{},
	}
	s.Limits = t.limits.Lines()
	s.NotTested = describeTooShort(t.outlasted)
	s.idle = t.idle
	s.results = slices.SortedFunc(slices.Values(t.results), bySeed)
	s.cases = t.cases()
	s.Failures, s.Unexplained = groups(s.cases)
	s.Diagnoses = diagnoses(s.cases)
	for _, u := range t.unjudged {
		s.Unjudged = append(s.Unjudged, *u)
	}
	slices.SortFunc(s.Unjudged, func(a, b Unjudged) int { return cmp.Or(b.Count-a.Count, cmp.Compare(a.Seed, b.Seed)) })
	for _, fault := range slices.Sorted(maps.Keys(t.recoveries)) {
		s.Recoveries = append(s.Recoveries, t.recoveries[fault].summary(fault))
	}
	for _, bound := range slices.Sorted(maps.Keys(t.margins)) {
		used := slices.Sorted(slices.Values(t.margins[bound]))
		most := used[len(used)-1]
		s.Bounds = append(s.Bounds,
			BoundUse{Bound: bound, N: len(used), P50: rank.Quantile(used, 0.5), Max: most, Approached: most >= approachThreshold})
	}
	s.Speed.Busy = t.busy
	if t.busy > 0 {
		s.Speed.PerWorker = float64(s.Schedules) / (t.busy / 1000)
	}
	return s
}

// summary summarizes the recoveries from a fault.
func (r *recoveries) summary(fault string) FaultRecovery {
	sorted := slices.Sorted(slices.Values(r.took))
	for range r.late {
		sorted = append(sorted, math.Inf(1))
	}
	at := func(share float64) *float64 {
		if took := rank.Quantile(sorted, share); !math.IsInf(took, 1) {
			return &took
		}
		return nil
	}
	return FaultRecovery{
		Fault: fault, N: len(sorted), Late: r.late, P50: at(0.5), P90: at(0.9), P99: at(0.99), Max: at(1), Bound: r.bound,
		Used: r.used,
	}
}

func firstLine(text string) string {
	first, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	return first
}
