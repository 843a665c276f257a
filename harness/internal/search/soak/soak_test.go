package soak

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// fakeDraw returns a schedule without steps, whose comment contains the seed.
func fakeDraw(seed uint64) schedule.Schedule {
	return schedule.Schedule{
		About: []string{fmt.Sprint("seed ", seed)}, Clusters: []harness.Spec{{Name: "alpha", Members: 3}}, Until: time.Minute,
	}
}

// digestOf returns a hash of a schedule.
func digestOf(s schedule.Schedule) uint64 {
	h := fnv.New64()
	fmt.Fprint(h, s)
	return h.Sum64()
}

// fakeRun returns a result without running anything. The schedule's hash decides whether the result is passed, failed or not judged.
func fakeRun(_ context.Context, seed uint64, s schedule.Schedule) *harness.Result {
	r := &harness.Result{
		Engine: "virtual", Manager: "mine", Workload: "counters", Seed: seed, Outcome: record.Passed,
		Virtual: time.Duration(seed) * time.Second,
		Wall:    time.Second, Again: fmt.Sprintf("try %d", seed),
	}
	switch d := digestOf(s); {
	case d%7 == 0:
		r.Outcome, r.Cause = record.NotJudged, "the run's process died\nmore"
	case d%5 == 0:
		r.Outcome = record.Failed
		r.Verdicts = []record.Verdict{{Check: "freshness", Outcome: record.Failed, Evidence: fmt.Sprintf("stale with seed %d", seed)}}
		if d%2 == 0 {
			r.Verdicts = append(r.Verdicts, record.Verdict{Check: "honesty", Outcome: record.Failed, Evidence: "lies"})
		}
	}
	r.Record = record.Empty()
	r.Record.End = r.Virtual
	r.Record.Notes = []record.Note{{Text: s.String()}}
	return r
}

func fakeExplain(_ context.Context, seed uint64, _ schedule.Schedule, f Failure) Explained {
	return Explained{
		Kind: fmt.Sprintf("kind %d", seed%3), Text: fmt.Sprintf("because of %d", seed),
		File: fmt.Sprintf("failures/%s-%d.txt", f.Check, seed),
	}
}

// explainEach returns a [Config.Explain] that calls explain for each failure, until ctx ends.
func explainEach(
	explain func(context.Context, uint64, schedule.Schedule, Failure) Explained,
) func(context.Context, uint64, schedule.Schedule, []Failure) []Explained {
	return func(ctx context.Context, seed uint64, s schedule.Schedule, failures []Failure) (all []Explained) {
		for _, f := range failures {
			if e := explain(ctx, seed, s, f); ctx.Err() == nil {
				all = append(all, e)
			}
		}
		return all
	}
}

// testConfig returns the configuration of a soak of 300 fake runs, which writes to dir.
func testConfig(dir string) Config {
	return Config{
		Params: Params{Version: Version, First: 1, Last: 300, Engine: "virtual", Manager: "mine"}, Dir: dir, Workers: 3,
		Draw: fakeDraw, Run: fakeRun, Explain: explainEach(fakeExplain),
	}
}

// linesOf returns the lines of a soak's results file by seed, with the elapsed real time set to zero. If a seed has two lines, the later
// one wins.
func linesOf(t *testing.T, dir string) map[uint64]Line {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, linesFile))
	require.NoError(t, err)
	lines := map[uint64]Line{}
	_, torn, err := readLines(strings.NewReader(string(text)), linesFile, func(l Line) error {
		l.Elapsed = 0
		lines[l.Seed] = l
		return nil
	})
	require.NoError(t, err)
	require.False(t, torn)
	return lines
}

// mergedJSON merges the soaks in dirs, and returns the summary as JSON. It clears the speed, which depends on real time.
func mergedJSON(t *testing.T, dirs ...string) string {
	t.Helper()
	s, notes, err := Merge(dirs...)
	require.NoError(t, err)
	require.Empty(t, notes)
	s.Speed = Speed{}
	text, err := json.MarshalIndent(s, "", " ")
	require.NoError(t, err)
	return string(text)
}

// takeCauses removes the explanations from lines, and returns how many there were for each check. An interrupted soak may explain
// other failures than an uninterrupted one, but as many.
func takeCauses(lines map[uint64]Line) map[string]int {
	counts := map[string]int{}
	for seed, l := range lines {
		for _, e := range l.Explained {
			counts[e.Check]++
		}
		l.Explained = nil
		lines[seed] = l
	}
	return counts
}

// wantCauses is the number of failures of each check that the soak of testConfig explains.
var wantCauses = map[string]int{"freshness": Explanations, "honesty": Explanations}

// runUnsharded runs the whole soak of testConfig, without shards or interruptions, and returns its directory.
func runUnsharded(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	require.NoError(t, Run(t.Context(), testConfig(dir)))
	return dir
}

func TestSoakResultsIndependentOfWorkerCount(t *testing.T) {
	want := linesOf(t, runUnsharded(t))
	require.Len(t, want, 300)
	outcomes := map[record.Outcome]int{}
	for _, l := range want {
		outcomes[l.Outcome]++
	}
	require.Len(t, outcomes, 3, "the pretended runs are of every kind")
	for _, workers := range []int{0, 1, 40} {
		other := t.TempDir()
		c := testConfig(other)
		c.Workers = workers
		require.NoError(t, Run(t.Context(), c))
		require.Equal(t, want, linesOf(t, other))
	}
	require.Equal(t, wantCauses, takeCauses(want))
}

func TestFirstFailuresPerCheckAreExplained(t *testing.T) {
	c := testConfig(t.TempDir())
	c.Workers = 1
	require.NoError(t, Run(t.Context(), c))
	lines, failures := linesOf(t, c.Dir), map[string]int{}
	for seed := uint64(1); seed <= 300; seed++ {
		l := lines[seed]
		for _, f := range l.Failed {
			failures[f.Check]++
			is := slices.ContainsFunc(l.Explained, func(e Explained) bool { return e.Check == f.Check })
			require.Equal(t, failures[f.Check] <= Explanations, is, "seed %d", seed)
		}
	}
	require.Greater(t, failures["honesty"], Explanations)
}

func TestMergedShardsEqualUnshardedSoak(t *testing.T) {
	c := testConfig(t.TempDir())
	c.Explain = nil
	require.NoError(t, Run(t.Context(), c))
	want := mergedJSON(t, c.Dir)
	for _, of := range []int{2, 3, 20} {
		var dirs []string
		for i := range of {
			c.Dir, c.Shard = t.TempDir(), Shard{i, of}
			require.NoError(t, Run(t.Context(), c))
			lines := linesOf(t, c.Dir)
			require.Len(t, lines, c.Seeds())
			for seed := range lines {
				require.EqualValues(t, i, seed%uint64(of))
			}
			dirs = append(dirs, c.Dir)
		}
		slices.Reverse(dirs)
		require.Equal(t, want, mergedJSON(t, dirs...), "%d shards", of)
	}
}

// A resumed soak must give the same results wherever it was killed. The test simulates a kill by cutting the results file after a whole
// line, or in the middle of one.
func TestSoakResumesAfterKill(t *testing.T) {
	testutil.SkipIfShort(t)
	whole := testConfig(t.TempDir())
	whole.Workers = 1
	require.NoError(t, Run(t.Context(), whole))
	want := linesOf(t, whole.Dir)
	text, err := os.ReadFile(filepath.Join(whole.Dir, linesFile))
	require.NoError(t, err)
	all := strings.SplitAfter(string(text), "\n")
	first := slices.IndexFunc(all, func(line string) bool { return strings.Contains(line, `"explained":`) })
	for _, lines := range []int{0, 1, 2, first, first + 1, 33, 100, 151, len(all) - 2, len(all) - 1} {
		for _, half := range []bool{false, true} {
			c := whole
			c.Dir, c.Resume = t.TempDir(), true
			require.NoError(t, c.write(c.Dir))
			kept, causes := strings.Join(all[:lines], ""), 0
			for _, line := range all[:lines] {
				causes += strings.Count(line, `"explained":`)
			}
			if half {
				kept += all[lines][:len(all[lines])/2]
			}
			require.NoError(t, os.WriteFile(filepath.Join(c.Dir, linesFile), []byte(kept), 0o644))
			torn, begun, done := 0, 0, 0
			c.Torn = func(file string) {
				require.Equal(t, filepath.Join(c.Dir, linesFile), file)
				torn++
			}
			c.Begun, c.Done = func(Line) { begun++ }, func(Line) { done++ }
			require.NoError(t, Run(t.Context(), c))
			require.Equal(t, half && len(all[lines]) > 0, torn > 0)
			require.Equal(t, []int{lines - causes, 300 - lines + causes}, []int{begun, done})
			require.Equal(t, want, linesOf(t, c.Dir), "killed after %d lines", lines)
			require.Equal(t, mergedJSON(t, whole.Dir), mergedJSON(t, c.Dir))
		}
	}
}

// interruptedSoak returns a soak's configuration, and a context that is canceled during the nth call of Run or Explain. That call returns
// an interrupted result.
func interruptedSoak(t *testing.T, dir string, n int) (Config, context.Context) {
	ctx, cancel := context.WithCancel(t.Context())
	c := testConfig(dir)
	c.Resume = true
	var mu sync.Mutex
	calls := 0
	end := func() {
		mu.Lock()
		defer mu.Unlock()
		if calls++; calls == n {
			cancel()
		}
	}
	c.Run = func(ctx context.Context, seed uint64, s schedule.Schedule) *harness.Result {
		if end(); ctx.Err() != nil {
			return &harness.Result{Outcome: record.NotJudged, Cause: "interrupted", Record: record.Empty()}
		}
		return fakeRun(ctx, seed, s)
	}
	c.Explain = explainEach(func(ctx context.Context, seed uint64, s schedule.Schedule, f Failure) Explained {
		if end(); ctx.Err() != nil {
			return Explained{Problem: "interrupted"}
		}
		return fakeExplain(ctx, seed, s, f)
	})
	return c, ctx
}

// A soak that is interrupted and resumed many times must give the same results as an uninterrupted one. An interrupted run is not saved,
// and an interrupted search for a failure's cause is repeated after the resume.
func TestSoakResumesAfterRepeatedInterrupts(t *testing.T) {
	dir := t.TempDir()
	starts := 0
	for ; starts < 100; starts++ {
		c, ctx := interruptedSoak(t, dir, 23+starts)
		require.NoError(t, Run(ctx, c))
		if ctx.Err() == nil {
			break
		}
	}
	require.Greater(t, starts, 5)
	require.Less(t, starts, 100)
	want, got := linesOf(t, runUnsharded(t)), linesOf(t, dir)
	require.Equal(t, takeCauses(want), takeCauses(got))
	require.Equal(t, want, got)
}

func TestFailureSurvivesInterruptedCauseSearch(t *testing.T) {
	dir := t.TempDir()
	ctx, cancel := context.WithCancel(t.Context())
	c := testConfig(dir)
	c.Explain = explainEach(func(context.Context, uint64, schedule.Schedule, Failure) Explained {
		cancel()
		return Explained{Problem: "interrupted"}
	})
	require.NoError(t, Run(ctx, c))
	s, _, err := Merge(dir)
	require.NoError(t, err)
	require.NotZero(t, s.Outcomes.Failed)
	require.Empty(t, s.Failures[0].Kind)
	c = testConfig(dir)
	c.Resume = true
	require.NoError(t, Run(t.Context(), c))
	require.Equal(t, wantCauses, takeCauses(linesOf(t, dir)))
}

// The soak stops at the first run for which Config.Enough returns true. Only that run's failures are explained, although earlier runs
// failed too.
func TestEnoughCallbackStopsSoak(t *testing.T) {
	c := testConfig(t.TempDir())
	c.Workers = 1
	c.Enough = func(l Line) bool {
		return slices.ContainsFunc(l.Failed, func(f Failure) bool { return f.Check == "honesty" })
	}
	var last Line
	c.Done = func(l Line) { last = l }
	require.NoError(t, Run(t.Context(), c))
	require.True(t, c.Enough(last))
	lines := linesOf(t, c.Dir)
	failed := 0
	for _, l := range lines {
		if l.Outcome == record.Failed {
			failed++
		}
		require.Equal(t, l.Seed == last.Seed, len(l.Explained) > 0)
	}
	require.Greater(t, failed, 1)

	c.Resume, c.Done = true, func(Line) { t.Error("it continues although a run was enough") }
	require.NoError(t, Run(t.Context(), c))
	require.Equal(t, lines, linesOf(t, c.Dir))
}
