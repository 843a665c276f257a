package soak

import (
	"context"
	"fmt"
	"maps"
	"slices"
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
	c := configWithProblems(t, slices.Repeat([][]string{{"a"}}, 4)...)
	c.Workers = 1
	c.Explain = explainEach(func(context.Context, uint64, schedule.Schedule, Failure) Explained {
		return Explained{Kind: "Kill", Short: true}
	})
	c.StopAtNewFailure(rank.ParseKnown([]string{"freshness: Kill"}), "")
	require.NoError(t, Run(t.Context(), c))
	require.Len(t, linesOf(t, c.Dir), 4)
	require.Equal(t, []string{"1 a"}, explainedProblems(t, c.Dir))
}
