package soak

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// configWithProblems returns a soak in which seed n has the problems diagnoses[n-1].
func configWithProblems(t *testing.T, diagnoses ...[]string) Config {
	c := testConfig(t.TempDir())
	c.Last = uint64(len(diagnoses))
	c.Run = func(_ context.Context, seed uint64, _ schedule.Schedule) *harness.Result {
		r := &harness.Result{Outcome: record.Failed}
		for _, name := range diagnoses[seed-1] {
			r.Verdicts = append(r.Verdicts, record.Verdict{Check: "freshness", Outcome: record.Failed, Diagnosis: name})
		}
		return r
	}
	return c
}

// explainedProblems returns the seed and the diagnosis of each explanation in a soak's directory.
func explainedProblems(t *testing.T, dir string) (all []string) {
	t.Helper()
	lines := linesOf(t, dir)
	for _, seed := range slices.Sorted(maps.Keys(lines)) {
		for _, e := range lines[seed].Explained {
			all = append(all, fmt.Sprint(seed, " ", e.Diagnosis))
		}
	}
	return all
}

func TestShortScheduleEndsShrinkingOfItsProblem(t *testing.T) {
	for _, workers := range []int{1, 2, 8} {
		synctest.Test(t, func(t *testing.T) {
			c := configWithProblems(t, []string{"a"}, []string{"a", "b"}, []string{"a", "b", "c"}, []string{"c", "a"})
			c.Workers = workers
			run := c.Run
			c.Run = func(ctx context.Context, seed uint64, s schedule.Schedule) *harness.Result {
				time.Sleep(time.Minute / time.Duration(seed)) // the later seeds end first
				return run(ctx, seed, s)
			}
			c.Explain = explainEach(func(_ context.Context, seed uint64, _ schedule.Schedule, _ Failure) Explained {
				time.Sleep(time.Hour)
				return Explained{Kind: "Kill", Short: seed > 1}
			})

			for _, c.Resume = range []bool{false, true} {
				require.NoError(t, Run(t.Context(), c))
				require.Equal(t, []string{"1 a", "2 a", "2 b", "3 c"}, explainedProblems(t, c.Dir), "%d workers", workers)
			}
		})
	}
}

func TestWaitingFailuresBlockNoWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := configWithProblems(t, []string{"a"}, []string{"a", "b"}, []string{"a", "c"}, []string{"a"})
		c.Workers = 2
		start := time.Now()
		c.Done = func(l Line) { require.Zero(t, time.Since(start), "seed %d runs while seed 1 is shrunk", l.Seed) }
		c.Explain = explainEach(func(context.Context, uint64, schedule.Schedule, Failure) Explained {
			time.Sleep(time.Hour)
			return Explained{Kind: "Kill", Short: true}
		})
		require.NoError(t, Run(t.Context(), c))
		require.Equal(t, []string{"1 a", "2 b", "3 c"}, explainedProblems(t, c.Dir))
		require.Equal(t, 2*time.Hour, time.Since(start), "seeds 2 and 3 are shrunk at the same time")
	})
}

func TestKnownShortScheduleDoesNotStopSoak(t *testing.T) {
	c := configWithProblems(t, slices.Repeat([][]string{{"a"}}, 7)...)
	c.Workers = 1
	c.Explain = explainEach(func(context.Context, uint64, schedule.Schedule, Failure) Explained {
		return Explained{Kind: "Kill", Short: true}
	})
	c.HasKnownCause = true
	c.StopAtNewFailure(rank.ParseKnown([]string{"freshness: Kill"}), "")
	require.NoError(t, Run(t.Context(), c))
	require.Len(t, linesOf(t, c.Dir), 7)
	require.Len(t, explainedProblems(t, c.Dir), Explanations)
}

func crash(text string) record.Verdict {
	return record.Verdict{Check: "no crash", Outcome: record.Failed, Rule: "crash", Finding: "crash in run", Evidence: "panic: " + text}
}

func TestEachListedCrashIsShrunk(t *testing.T) {
	noLeader, compacted := crash("no leader"), crash("revision 7 is compacted")
	require.True(t, failureFrom(compacted).Matches(crash("revision 12 is compacted")))
	require.False(t, failureFrom(compacted).Matches(noLeader))

	for name, runs := range map[string][][]record.Verdict{
		"in two runs": {{noLeader}, {compacted}},
		"in one run":  {{noLeader, compacted}},
	} {
		c := testConfig(t.TempDir())
		c.Last = uint64(len(runs))
		c.Run = func(_ context.Context, seed uint64, _ schedule.Schedule) *harness.Result {
			return &harness.Result{Outcome: record.Failed, Verdicts: runs[seed-1]}
		}
		c.Explain = explainEach(func(_ context.Context, _ uint64, _ schedule.Schedule, f Failure) Explained {
			return Explained{Kind: "Kill", Text: "that of " + f.Evidence, File: "shrunk.txt", Short: true}
		})
		require.NoError(t, Run(t.Context(), c))
		_, text := compared(t, "leaks", c.Dir)
		require.Contains(t, text, "Cause: that of "+noLeader.Evidence, name)
		require.Contains(t, text, "Cause: that of "+compacted.Evidence, name)
	}
}

func TestRareCrashIsListedAmongManyOthers(t *testing.T) {
	all := newTally()
	for seed, text := range append(slices.Repeat([]string{"no leader"}, 300), "compacted") {
		require.NoError(t, all.add("here", Line{Seed: uint64(seed), Outcome: record.Failed, Failed: []Failure{failureFrom(crash(text))}}))
	}
	var text strings.Builder
	all.summary().Print(&text)
	require.Contains(t, text.String(), "panic: compacted")
}

// compared merges soaks, and compares them with a known line. It returns the keys of the new failures, and the printed summary.
func compared(t *testing.T, known string, dirs ...string) (newKeys []string, text string) {
	t.Helper()
	s, _, err := Merge(dirs...)
	require.NoError(t, err)
	s.Compare([]string{known})
	var out strings.Builder
	s.Print(&out)
	return s.New(), out.String()
}

func TestCauseThatIsKnownLaterHidesNoOtherCause(t *testing.T) {
	const advice = "Resume the soak with --resume and --known"
	for thirdCause, wantNew := range map[string][]string{"Kill": nil, "Freeze": {"freshness: Freeze"}} {
		c := configWithProblems(t, slices.Repeat([][]string{{"stale-watch"}}, 7)...)
		c.Explain = explainEach(func(_ context.Context, seed uint64, _ schedule.Schedule, _ Failure) Explained {
			if seed == 3 {
				return Explained{Kind: thirdCause, Short: true}
			}
			return Explained{Kind: "Kill", Short: true}
		})
		require.NoError(t, Run(t.Context(), c))
		newKeys, text := compared(t, "freshness: Kill", c.Dir)
		require.Equal(t, []string{"freshness"}, newKeys)
		require.Contains(t, text, advice)
		newKeys, text = compared(t, "stale-watch", c.Dir)
		require.Empty(t, newKeys)
		require.NotContains(t, text, advice)

		c.Resume = true
		c.HasKnownCause = true
		require.NoError(t, Run(t.Context(), c))
		require.Len(t, explainedProblems(t, c.Dir), Explanations)
		newKeys, text = compared(t, "freshness: Kill", c.Dir)
		require.Equal(t, wantNew, newKeys)
		require.NotContains(t, text, advice)
	}
}

func TestShortSchedulesOfSeveralShardsDoNotAddUp(t *testing.T) {
	all := newTally()
	for seed := range uint64(Explanations) {
		l := diagnosedLine(seed, "Kill", "stale-watch")
		l.Explained[0].Short = true
		require.NoError(t, all.add(fmt.Sprint("shard ", seed), l))
	}
	require.NoError(t, all.add("shard 0", diagnosedLine(Explanations, "", "stale-watch")))
	s := all.summary()
	s.Compare([]string{"freshness: Kill"})
	require.NotEmpty(t, s.New())
}

func TestKnownCauseAcceptsWhatTimeLeftUnshrunk(t *testing.T) {
	c := configWithProblems(t, []string{"stale-watch"}, []string{"stale-watch"})
	c.HasKnownCause = true
	c.Explain = func(_ context.Context, seed uint64, _ schedule.Schedule, _ []Failure) []Explained {
		if seed == 2 {
			return nil // time is up
		}
		return []Explained{{Kind: "Kill", Short: true}}
	}
	require.NoError(t, Run(t.Context(), c))
	newKeys, _ := compared(t, "freshness: Kill", c.Dir)
	require.Empty(t, newKeys)
}
