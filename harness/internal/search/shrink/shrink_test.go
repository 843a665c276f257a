package shrink

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

const failingCheck = "freshness"

// fakeTry returns a Try that runs nothing. Its result fails the check freshness if bad returns true for the schedule, and passes otherwise.
func fakeTry(bad func(schedule.Schedule) bool) Try {
	return func(_ context.Context, s schedule.Schedule) (*harness.Result, error) {
		r := &harness.Result{
			Outcome: record.Passed, Engine: "virtual", Manager: "naive", Workload: "tidb", Seed: 17,
			Record: record.Empty(),
		}
		r.Record.ManagerReady = time.Second
		if bad(s) {
			r.Outcome = record.Failed
			r.Verdicts = []record.Verdict{{Check: failingCheck, Outcome: record.Failed, Evidence: "alpha: too old"}}
		}
		return r, nil
	}
}

// shrinkWith shrinks a schedule with a Shrinker that uses try, and has the defaults for all other settings.
func shrinkWith(ctx context.Context, s schedule.Schedule, checkName string, try Try) (Found, error) {
	return Shrinker{Try: try}.Shrink(ctx, s, checkName)
}

func parse(t *testing.T, text string) schedule.Schedule {
	t.Helper()
	s, err := schedule.Parse(text)
	require.NoError(t, err)
	return s
}

// findStep returns the first step of s whose action has the given text, and whether there is one.
func findStep(s schedule.Schedule, action string) (schedule.Step, bool) {
	i := slices.IndexFunc(s.Steps, func(step schedule.Step) bool { return step.Action.String() == action })
	if i < 0 {
		return schedule.Step{}, false
	}
	return s.Steps[i], true
}

const largeSchedule = `# a night in May
cluster alpha 5 tls
cluster beta 3 auth
watch alpha/leader
watch beta/m1
5s for 12s SlowDisk(beta/m2, 200ms)
8s for 20s Reset(alpha/follower)
20.3s HangDisk(alpha/m4)
30s MoveLeader(beta/follower)
31s Apply(alpha)
44s Apply(alpha, beta)
50s for 10s Freeze(alpha/m3)
1m10s for 20s Compact(alpha)
until 1m40s
`

func TestShrinkRemovesUnneededParts(t *testing.T) {
	for name, c := range map[string]struct {
		bad  func(schedule.Schedule) bool
		want string
	}{
		"keeps the one needed fault and shortens it to the needed length": {
			func(s schedule.Schedule) bool {
				for _, step := range s.Steps {
					if strings.HasPrefix(step.Action.String(), "HangDisk(alpha/m") &&
						stepEnd(step, s.End())-step.At >= 9300*time.Millisecond {
						return true
					}
				}
				return false
			},
			"cluster alpha 1\nwatch alpha/leader\n0s for 9.5s HangDisk(alpha/m1)\n",
		},
		"keeps two overlapping faults and three members if the failure needs them": {
			func(s schedule.Schedule) bool {
				hang, hangs := findStep(s, "HangDisk(alpha/m1)")
				freeze, freezes := findStep(s, "Freeze(alpha/m3)")
				return hangs && freezes && s.Clusters[0].Members >= 3 && hang.At < freeze.At && freeze.At < stepEnd(hang, s.End())
			},
			"cluster alpha 3\nwatch alpha/leader\n0s for 100ms HangDisk(alpha/m1)\n50ms for 100ms Freeze(alpha/m3)\n",
		},
		"keeps a compaction and TLS if the failure needs both": {
			func(s schedule.Schedule) bool {
				_, compacted := findStep(s, "Compact(alpha)")
				return compacted && s.Clusters[0].TLS
			},
			"cluster alpha 1 tls\nwatch alpha/leader\n0s Compact(alpha)\n",
		},
		"keeps both reloads if the failure needs a cluster to be removed and added again": {
			func(s schedule.Schedule) bool {
				away, taken := findStep(s, "Apply(alpha)")
				back, given := findStep(s, "Apply(alpha, beta)")
				return taken && given && back.At-away.At >= 2*time.Second
			},
			"cluster alpha 1\ncluster beta 1\nwatch alpha/leader\n0s Apply(alpha)\n2s Apply(alpha, beta)\n",
		},
		"keeps only the length of the run if the failure needs 35 s and no step": {
			func(s schedule.Schedule) bool { return s.End() >= 35*time.Second },
			"cluster alpha 1\nwatch alpha/leader\nuntil 35s\n",
		},
		"shrinks to an empty run of 1 s if every schedule fails": {
			func(schedule.Schedule) bool { return true }, "cluster alpha 1\nwatch alpha/leader\nuntil 1s\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := parse(t, largeSchedule)
			if name == "keeps two overlapping faults and three members if the failure needs them" {
				s = parse(t, strings.ReplaceAll(largeSchedule, "alpha/m4", "alpha/m1"))
			}
			found, err := shrinkWith(t.Context(), s, failingCheck, fakeTry(c.bad))
			require.NoError(t, err)
			got := found.Schedule
			got.About, got.Run = nil, schedule.Run{}
			require.Equal(t, "generated\n"+c.want, got.String())
			require.False(t, found.Limited)
			require.Equal(t, schedule.Run{Manager: "naive", Workload: "tidb", Seed: 17, Fails: failingCheck}, found.Schedule.Run)
			require.Less(t, found.Tries, 150)
		})
	}
}

// randomSchedule returns the text of a schedule with up to nine steps, and a function that reports whether a shrunk version still fails.
// The failure needs a random subset of the steps, each with its own minimum length.
func randomSchedule(r *rand.Rand) (text string, bad func(schedule.Schedule) bool) {
	var b strings.Builder
	fmt.Fprintf(&b, "cluster alpha %d\ncluster beta 3\n", 1+2*r.IntN(3))
	needed := map[string]time.Duration{}
	for i := range 1 + r.IntN(9) {
		action := fmt.Sprintf("DelayClients(%s/leader, %dms)", []string{"alpha", "beta"}[r.IntN(2)], i+1)
		length := time.Duration(1+r.IntN(60000)) * time.Millisecond
		fmt.Fprintf(&b, "%s for %s %s\n", time.Duration(r.IntN(60000))*time.Millisecond, length, action)
		if r.IntN(3) == 0 {
			needed[action] = length * time.Duration(r.IntN(100)) / 100
		}
	}
	if r.IntN(2) == 0 {
		fmt.Fprintf(&b, "until %ds\n", 1+r.IntN(200))
	}
	return b.String(), func(s schedule.Schedule) bool {
		for action, length := range needed {
			if found, there := findStep(s, action); !there || found.For < length {
				return false
			}
		}
		return true
	}
}

func TestShrunkScheduleFailsAndIsMinimal(t *testing.T) {
	testutil.Long(t)
	for seed := range uint64(300) {
		text, bad := randomSchedule(rand.New(rand.NewPCG(seed, 0)))
		s := parse(t, text)
		found, err := shrinkWith(t.Context(), s, failingCheck, fakeTry(bad))
		require.NoError(t, err)
		require.True(t, bad(found.Schedule), text)
		require.False(t, found.Limited, text)
		require.LessOrEqual(t, found.Schedule.End(), max(s.End(), time.Second))
		for i := range found.Schedule.Steps {
			require.False(t, bad(withoutSteps(found.Schedule, i, i+1)), "%s\n%s", text, found.Schedule)
		}
		again, err := schedule.Parse(found.Schedule.String())
		require.NoError(t, err)
		require.Equal(t, found.Schedule.String(), again.String())
	}
}

func TestShrinkResultIndependentOfConcurrency(t *testing.T) {
	testutil.Long(t)
	for seed := range uint64(50) {
		text, bad := randomSchedule(rand.New(rand.NewPCG(seed, 0)))
		var results []string
		for _, atOnce := range []int{0, 2, 5} {
			var now, most atomic.Int64
			try := func(ctx context.Context, s schedule.Schedule) (*harness.Result, error) {
				n := now.Add(1)
				defer now.Add(-1)
				for old := most.Load(); n > old && !most.CompareAndSwap(old, n); old = most.Load() {
				}
				return fakeTry(bad)(ctx, s)
			}
			found, err := Shrinker{Try: try, AtOnce: atOnce}.Shrink(t.Context(), parse(t, text), "")
			require.NoError(t, err)
			require.LessOrEqual(t, most.Load(), int64(max(1, atOnce)))
			results = append(results, fmt.Sprint(found.Schedule, found.Tries, found.Cause))
		}
		require.Equal(t, results[0], results[1])
		require.Equal(t, results[0], results[2])
	}
}

func TestShrinkCachesRunsAndHonorsLimit(t *testing.T) {
	ran := map[string]int{}
	bad := func(s schedule.Schedule) bool { _, hangs := findStep(s, "HangDisk(alpha/m4)"); return hangs }
	try := func(ctx context.Context, s schedule.Schedule) (*harness.Result, error) {
		require.NoError(t, s.Check())
		ran[s.String()]++
		return fakeTry(bad)(ctx, s)
	}
	s := parse(t, largeSchedule)
	s.About = nil
	_, err := shrinkWith(t.Context(), s, failingCheck, try)
	require.NoError(t, err)
	for text, n := range ran {
		require.Equal(t, 1, n, text)
	}
	found, err := Shrinker{Try: fakeTry(bad), Limit: 5}.Shrink(t.Context(), parse(t, largeSchedule), failingCheck)
	require.NoError(t, err)
	require.True(t, found.Limited)
	require.True(t, bad(found.Schedule))
	require.Less(t, found.Tries, 5+40, "the search for the cause is not limited")
	require.NotEmpty(t, found.Cause.Text)
}

func TestShrinkRequiresFailingSchedule(t *testing.T) {
	s := parse(t, largeSchedule)
	always, never := fakeTry(func(schedule.Schedule) bool { return true }), fakeTry(func(schedule.Schedule) bool { return false })
	_, err := shrinkWith(t.Context(), s, "leaks", always)
	var passes *DoesNotFailError
	require.ErrorAs(t, err, &passes)
	require.EqualError(t, err, "the schedule does not fail leaks; it fails freshness")
	_, err = shrinkWith(t.Context(), s, "leaks", never)
	require.EqualError(t, err, "the schedule does not fail leaks or any other check: there is nothing to shrink")
	_, err = shrinkWith(t.Context(), s, "", never)
	require.EqualError(t, err, "the schedule does not fail: there is nothing to shrink")
	_, err = shrinkWith(t.Context(), s, "",
		func(context.Context, schedule.Schedule) (*harness.Result, error) { return nil, errors.New("no disk") })
	require.EqualError(t, err, "run the original schedule: no disk")
	_, err = shrinkWith(t.Context(), s, "", func(context.Context, schedule.Schedule) (*harness.Result, error) {
		return harness.NotJudged(harness.Result{}, errors.New("no disk")), nil
	})
	require.EqualError(t, err, "run the original schedule: not judged: no disk")
	_, err = shrinkWith(t.Context(), s, "", func(context.Context, schedule.Schedule) (*harness.Result, error) {
		return &harness.Result{Outcome: record.Skipped, Cause: "no lock"}, nil
	})
	require.EqualError(t, err, "run the original schedule: skipped: no lock")
}

func TestShrinkIgnoresUnjudgedRuns(t *testing.T) {
	bad := fakeTry(func(schedule.Schedule) bool { return true })
	found, err := shrinkWith(t.Context(), parse(t, largeSchedule), failingCheck,
		func(ctx context.Context, s schedule.Schedule) (*harness.Result, error) {
			r, err := bad(ctx, s)
			switch {
			case len(s.Steps) == 0:
				return nil, errors.New("no disk")
			case len(s.Clusters) == 1:
				r.Outcome = record.NotJudged // The run is not judged, although it has a failed verdict.
			}
			return r, err
		})
	require.NoError(t, err)
	require.Len(t, found.Schedule.Steps, 1)
	require.Len(t, found.Schedule.Clusters, 2)
}

func TestShrinkPreservesFirstFinding(t *testing.T) {
	try := func(_ context.Context, s schedule.Schedule) (*harness.Result, error) {
		r := &harness.Result{Outcome: record.Failed, Engine: "virtual", Record: record.Empty()}
		if _, compacted := findStep(s, "Compact(alpha)"); compacted {
			r.Verdicts = append(r.Verdicts,
				record.Verdict{Check: failingCheck, Outcome: record.Failed, Finding: "without an owner", Evidence: "for 45s"})
		}
		r.Verdicts = append(r.Verdicts,
			record.Verdict{Check: failingCheck, Outcome: record.Failed, Finding: "claimed wrongly", Evidence: "for 50ms"})
		return r, nil
	}
	found, err := shrinkWith(t.Context(), parse(t, largeSchedule), "", try)
	require.NoError(t, err)
	require.Equal(t, "for 45s", found.Verdict().Evidence)
	require.Equal(t, "generated; cluster alpha 1; watch alpha/leader; 0s Compact(alpha)", found.Schedule.Line(),
		"the other finding needs no step")
}

func TestShrinkKeepsStepThatAddsNamedMember(t *testing.T) {
	bad := func(s schedule.Schedule) bool { _, hangs := findStep(s, "HangDisk(alpha/m2)"); return hangs }
	s := parse(t, "cluster alpha 1; 1s AddMember(alpha); 20s for 5s HangDisk(alpha/m2)")
	found, err := shrinkWith(t.Context(), s, failingCheck, fakeTry(bad))
	require.NoError(t, err)
	require.Contains(t, found.Schedule.Line(), "AddMember(alpha)")
}

func TestConfirmRejectsFlakyCandidates(t *testing.T) {
	ran := map[string]int{}
	luck := fakeTry(func(s schedule.Schedule) bool {
		_, hangs := findStep(s, "HangDisk(alpha/m4)")
		ran[s.String()]++
		return hangs || ran[s.String()] == 1 // A schedule without HangDisk fails only in its first run.
	})
	found, err := Shrinker{Try: luck, Confirm: 1}.Shrink(t.Context(), parse(t, largeSchedule), failingCheck)
	require.NoError(t, err)
	_, hangs := findStep(found.Schedule, "HangDisk(alpha/m4)")
	require.True(t, hangs)
}

func TestConfirmRetriesFlakyOriginal(t *testing.T) {
	runs := 0
	luck := fakeTry(func(schedule.Schedule) bool { runs++; return runs > 1 })
	_, err := Shrinker{Try: luck, Confirm: 1}.Shrink(t.Context(), parse(t, largeSchedule), failingCheck)
	require.NoError(t, err, "the second run fails")
}

// The shrinker must move a step to the start before it shortens the step. A short fault may cause the failure only at its original time, so
// it could not be moved afterwards.
func TestShrinkMovesStepsBeforeShortening(t *testing.T) {
	bad := func(s schedule.Schedule) bool {
		hang, hangs := findStep(s, "HangDisk(alpha/m1)")
		return hangs && (stepLength(s, "HangDisk(alpha/m1)") >= 5*time.Second || hang.At >= 10*time.Second)
	}
	found, err := shrinkWith(t.Context(), parse(t, "cluster alpha 3; 12s for 20s HangDisk(alpha/m1)"), failingCheck, fakeTry(bad))
	require.NoError(t, err)
	require.Equal(t, "generated; cluster alpha 1; watch alpha/m1; 0s for 5s HangDisk(alpha/m1)", found.Schedule.Line())
}

func TestCancelledShrinkReturnsBestResult(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	bad := func(s schedule.Schedule) bool { _, hangs := findStep(s, "HangDisk(alpha/m4)"); return hangs }
	progress := func(p Progress) {
		if len(p.Best.Steps) == 1 {
			cancel()
		}
	}
	found, err := Shrinker{Try: fakeTry(bad), Progress: progress}.Shrink(ctx, parse(t, largeSchedule), failingCheck)
	require.ErrorIs(t, err, context.Canceled)
	require.Len(t, found.Schedule.Steps, 1)
	require.True(t, bad(found.Schedule))
	require.Empty(t, found.Cause)
	found, err = shrinkWith(ctx, parse(t, largeSchedule), failingCheck, fakeTry(bad))
	require.ErrorIs(t, err, context.Canceled)
	require.Nil(t, found.Result)
}

func TestMatchKeepsTheProblem(t *testing.T) {
	const hang = "HangDisk(alpha/m4)"
	try := func(ctx context.Context, s schedule.Schedule) (*harness.Result, error) {
		r, err := fakeTry(func(schedule.Schedule) bool { return true })(ctx, s)
		if _, ok := findStep(s, hang); ok {
			r.Verdicts = append(r.Verdicts, record.Verdict{Check: failingCheck, Outcome: record.Failed, Diagnosis: "stale-watch"})
		}
		return r, err
	}
	shrinker := Shrinker{Try: try, Match: func(v record.Verdict) bool { return v.Diagnosis == "stale-watch" }}
	found, err := shrinker.Shrink(t.Context(), parse(t, largeSchedule), failingCheck)
	require.NoError(t, err)
	require.Len(t, found.Schedule.Steps, 1)
	require.Equal(t, hang, found.Schedule.Steps[0].Action.String())
	require.Equal(t, "stale-watch", found.Verdict().Diagnosis)
}

func TestShrinkBeginsWithStepsAroundTheFailure(t *testing.T) {
	const hang, move = "HangDisk(alpha/m4)", "MoveLeader(beta/follower)"
	for name, c := range map[string]struct {
		needed string
		tries  int
		steps  int // how many steps are left after these tries
	}{
		"keeps only the active faults":                         {hang, 2, 1},
		"keeps the earlier steps if the failure needs one too": {move, 3, 5},
	} {
		t.Run(name, func(t *testing.T) {
			fails := fakeTry(func(s schedule.Schedule) bool { _, has := findStep(s, c.needed); return has })
			try := func(ctx context.Context, s schedule.Schedule) (*harness.Result, error) {
				r, err := fails(ctx, s)
				for i := range r.Verdicts {
					r.Verdicts[i].At = r.Record.ManagerReady + 43500*time.Millisecond
				}
				return r, err
			}
			found, err := Shrinker{Try: try, Limit: c.tries}.Shrink(t.Context(), parse(t, largeSchedule), failingCheck)
			require.NoError(t, err)
			require.Len(t, found.Schedule.Steps, c.steps)
		})
	}
}

func TestShrinkThenConfirmRepeatsOnlyTheResult(t *testing.T) {
	ran := map[string]int{}
	try := fakeTry(func(s schedule.Schedule) bool {
		ran[s.Line()]++
		_, hangs := findStep(s, "HangDisk(alpha/m4)")
		return hangs
	})
	found, err := Shrinker{Try: try}.ShrinkThenConfirm(t.Context(), parse(t, largeSchedule), failingCheck)
	require.NoError(t, err)
	maps.DeleteFunc(ran, func(_ string, n int) bool { return n == 1 })
	require.Equal(t, map[string]int{found.Schedule.Line(): 2}, ran)
}

func TestShrinkThenConfirmRejectsFlakyResult(t *testing.T) {
	ran := map[string]int{}
	luck := fakeTry(func(s schedule.Schedule) bool {
		_, hangs := findStep(s, "HangDisk(alpha/m4)")
		ran[s.Line()]++
		return hangs || ran[s.Line()] == 1 // A schedule without HangDisk fails only in its first run.
	})
	found, err := Shrinker{Try: luck}.ShrinkThenConfirm(t.Context(), parse(t, largeSchedule), failingCheck)
	require.NoError(t, err)
	_, hangs := findStep(found.Schedule, "HangDisk(alpha/m4)")
	require.True(t, hangs)
}

func TestReuseKeepsScheduleAndFindsOwnCause(t *testing.T) {
	runs := 0
	try := func(ctx context.Context, s schedule.Schedule) (*harness.Result, error) {
		runs++
		r, err := fakeTry(func(s schedule.Schedule) bool { return stepLength(s, "HangDisk(alpha/m1)") >= 9*time.Second })(ctx, s)
		r.Outcome = record.Failed
		r.Verdicts = append(r.Verdicts, record.Verdict{Check: "leaks", Outcome: record.Failed, Evidence: "a goroutine"})
		return r, err
	}
	stale, err := shrinkWith(t.Context(), parse(t, "cluster alpha 3; 5s for 30s HangDisk(alpha/m1)"), failingCheck, try)
	require.NoError(t, err)

	leak, ok := Shrinker{Try: try}.Reuse(t.Context(), stale, "leaks")
	require.True(t, ok)
	require.Equal(t, stale.Schedule.Line(), leak.Schedule.Line())
	require.Equal(t, "leaks", leak.Schedule.Run.Fails)
	require.Equal(t, []string{"leaks fails: a goroutine", "The failure occurs even without a fault."}, leak.Schedule.About)

	runs = 0
	otherProblem := func(v record.Verdict) bool { return v.Diagnosis == "close-leak" }
	_, ok = Shrinker{Try: try, Match: otherProblem}.Reuse(t.Context(), stale, "leaks")
	require.False(t, ok, "the schedule fails the check, but with another problem")
	require.Zero(t, runs)
}
