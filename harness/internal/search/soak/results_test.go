package soak

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

func TestRunRejectsNonEmptyDirectory(t *testing.T) {
	dir := t.TempDir()
	precious := filepath.Join(dir, "precious")
	require.NoError(t, os.WriteFile(precious, nil, 0o600))
	err := Run(t.Context(), testConfig(dir))
	require.EqualError(t, err, dir+" is not empty: use --resume to continue the soak in it, or name another directory with --out")
	c := testConfig(dir)
	c.Resume = true
	require.EqualError(t, Run(t.Context(), c), dir+" has no soak.json: it is not a soak directory")
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, left, 1)
}

func TestRunCreatesMissingDirectory(t *testing.T) {
	for _, resume := range []bool{false, true} {
		dir := filepath.Join(t.TempDir(), "new", "deep")
		c := testConfig(dir)
		c.Last, c.Resume = 5, resume
		require.NoError(t, Run(t.Context(), c))
		require.Len(t, linesOf(t, dir), 5)
		c.Resume = true
		c.Run = nil
		require.NoError(t, Run(t.Context(), c), "all is done")
	}
}

func TestCanceledNewSoakOnlySavesItsParameters(t *testing.T) {
	c := testConfig(t.TempDir())
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	require.NoError(t, Run(canceled, c))

	saved, err := readSaved(c.Dir)
	require.NoError(t, err)
	require.Empty(t, saved.differences(c.Params))
	require.True(t, saved.Unfinished)
	require.NoFileExists(t, filepath.Join(c.Dir, linesFile), "the file that carries the lock was not opened")
}

func TestErrorListsMismatchedParams(t *testing.T) {
	dir := t.TempDir()
	c := testConfig(dir)
	c.Last, c.For = 5, Length(8*time.Hour)
	require.NoError(t, Run(t.Context(), c))
	c.Resume = true
	c.Last, c.For, c.Manager, c.Shard, c.Workload, c.Engine = 6, Length(90*time.Minute), "other", Shard{1, 2}, "tidb", "embedded"
	require.EqualError(t, Run(t.Context(), c), "the soak in "+dir+" was started with different parameters: seeds: 1-5 there, 1-6 here; "+
		"engine: virtual there, embedded here; manager: mine there, other here; workload: drawn there, tidb "+
		"here; shard: 0/1 there, 1/2 here")
	_, _, err := Merge(dir, dir)
	require.NoError(t, err)
	other := testConfig(t.TempDir())
	other.Last, other.Manager = 5, "other"
	require.NoError(t, Run(t.Context(), other))
	_, _, err = Merge(dir, other.Dir)
	require.EqualError(t, err, dir+" and "+other.Dir+" are not from the same soak: manager: mine there, other here")
}

func TestRunLocksResultsDirectory(t *testing.T) {
	dir := t.TempDir()
	c := testConfig(dir)
	c.Last = 20
	c.Run = func(ctx context.Context, seed uint64, s schedule.Schedule) *harness.Result {
		other := testConfig(dir)
		other.Last, other.Resume = 20, true
		if err := Run(ctx, other); err == nil || err.Error() != "another soak is writing to "+dir {
			panic(err)
		}
		return fakeRun(ctx, seed, s)
	}
	require.NoError(t, Run(t.Context(), c))
}

// corruptResults runs a soak, and rewrites the lines of its results file with change. It returns the file's path, and the errors from
// resuming and from merging that soak.
func corruptResults(t *testing.T, change func(lines []string) []string) (file string, resuming, merging error) {
	dir := t.TempDir()
	c := testConfig(dir)
	c.Last, c.Workers = 40, 1
	require.NoError(t, Run(t.Context(), c))
	file = filepath.Join(dir, linesFile)
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, []byte(strings.Join(change(strings.SplitAfter(string(text), "\n")), "")), 0o644))
	c.Resume = true
	resuming = Run(t.Context(), c)
	_, _, merging = Merge(dir)
	return file, resuming, merging
}

func TestCorruptLineErrorHasLineNumber(t *testing.T) {
	for name, c := range map[string]struct {
		change func([]string) []string
		want   string
		merges bool
	}{
		"rejects a line that is not valid JSON": {
			func(l []string) []string { l[6] = l[6][:20] + "\n"; return l }, "line 7: unexpected end of JSON input", false,
		},
		"rejects a line with an unknown format version": {
			func(l []string) []string { l[0] = `{"version":9}` + "\n"; return l },
			"line 1: it has version 9, but this program reads 1", false,
		},
		"refuses to resume but still merges if a line has another schedule than its seed draws": {
			func(l []string) []string { l[4] = strings.Replace(l[4], "until 1m", "until 2m", 1); return l },
			"line 5: seed 5 has a schedule that this program does not draw: another version of it began the soak", true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			file, resuming, merging := corruptResults(t, c.change)
			require.ErrorContains(t, resuming, file+": "+c.want)
			var of *FileError
			require.ErrorAs(t, resuming, &of)
			if c.merges {
				require.NoError(t, merging, "merge does not draw")
				return
			}
			require.ErrorContains(t, merging, file+": "+c.want)
			require.ErrorAs(t, merging, &of)
		})
	}
}

// Blank lines in the results file must be ignored. An editor may add one at the end, and a resumed soak then appends its lines after it.
func TestBlankResultLinesAreIgnored(t *testing.T) {
	_, resuming, merging := corruptResults(t, func(l []string) []string { return append(l, "\r\n", " \n") })
	require.NoError(t, resuming)
	require.NoError(t, merging)
}

func TestCorruptParamsFileIsRejected(t *testing.T) {
	dir := t.TempDir()
	c := testConfig(dir)
	c.Last, c.Resume = 5, true
	require.NoError(t, Run(t.Context(), c))
	file := filepath.Join(dir, paramsFile)
	for text, want := range map[string]string{
		"":                               "unexpected end of JSON input",
		`{"version":2}`:                  "it has version 2, but this program reads 1",
		`{"version":1,"shard":"4/4"}`:    `shard "4/4": want a zero-based index`,
		`{"version":1,"for":"a minute"}`: "invalid duration",
	} {
		require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
		var of *FileError
		require.ErrorAs(t, Run(t.Context(), c), &of)
		require.ErrorContains(t, of, file+": ")
		require.ErrorContains(t, of, want)
		_, _, err := Merge(dir)
		require.ErrorContains(t, err, want)
	}
	_, _, err := Merge(t.TempDir())
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestShardTextRoundTrip(t *testing.T) {
	for _, text := range []string{"0/1", "3/4", "15/99"} {
		var s Shard
		require.NoError(t, s.UnmarshalText([]byte(text)))
		require.Equal(t, text, s.String())
	}
	for _, text := range []string{"", "1", "1/", "/2", "2/2", "-1/2", "0/0", "a/b", "0/4/2"} {
		require.Error(t, new(Shard).UnmarshalText([]byte(text)), text)
	}
}

func TestShardsCoverSeedRange(t *testing.T) {
	for _, p := range []Params{{First: 0, Last: 0}, {First: 1, Last: 300}, {First: 7, Last: 9}, {First: 1<<64 - 40, Last: 1<<64 - 1}} {
		total := 0
		for i := range 5 {
			p.Shard = Shard{i, 5}
			total += p.Seeds()
		}
		require.EqualValues(t, p.Last-p.First+1, total)
	}
}

// A timed soak starts no run after its deadline, finishes the runs in progress, and counts its time across resumes.
func TestTimedSoakStopsAtDeadline(t *testing.T) {
	dir := t.TempDir()
	for start, want := range []int{8, 10, 10} {
		synctest.Test(t, func(t *testing.T) {
			c := testConfig(dir)
			c.Last, c.For, c.Workers, c.Resume = 1000, Length(10*time.Second), 2, true
			// Each run takes 2 s. The first start of the soak is interrupted after 9 s, in the middle of two runs. The time of those two
			// runs does not count towards the soak's 10 s.
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if start == 0 {
				defer time.AfterFunc(9*time.Second, cancel).Stop()
			}
			c.Run = func(ctx context.Context, seed uint64, s schedule.Schedule) *harness.Result {
				select {
				case <-time.After(2 * time.Second):
					return fakeRun(ctx, seed, s)
				case <-ctx.Done():
					return &harness.Result{Outcome: record.NotJudged, Cause: "interrupted"}
				}
			}
			require.NoError(t, Run(ctx, c))
			require.Len(t, linesOf(t, dir), want)
		})
	}
	s, notes, err := Merge(dir)
	require.NoError(t, err)
	require.Empty(t, notes, "nobody knows how many seeds there should be")
	require.Equal(t, 10_000.0, s.Speed.Elapsed)
	require.Equal(t, 1.0, s.Speed.PerSecond)
}

// The search for causes counts towards a soak's time. Resuming with more time continues the search.
func TestCauseSearchStopsAtDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testConfig(t.TempDir())
		c.Last, c.For, c.Workers, c.Resume = 1000, Length(10*time.Second), 2, true
		c.Run = func(_ context.Context, seed uint64, s schedule.Schedule) *harness.Result {
			time.Sleep(3 * time.Second)
			r := &harness.Result{Outcome: record.Passed, Record: record.Empty()}
			if seed == 1 {
				r.Outcome, r.Verdicts = record.Failed, []record.Verdict{{Check: "freshness", Outcome: record.Failed}}
			}
			return r
		}
		c.Explain = explainEach(func(ctx context.Context, _ uint64, _ schedule.Schedule, _ Failure) Explained {
			<-ctx.Done()
			require.ErrorIs(t, ctx.Err(), context.DeadlineExceeded)
			return Explained{Problem: "interrupted"}
		})
		began := time.Now()
		require.NoError(t, Run(t.Context(), c))
		require.Equal(t, 12*time.Second, time.Since(began), "the run that began after 9 s is completed")
		require.Len(t, linesOf(t, c.Dir), 6)
		require.Empty(t, takeCauses(linesOf(t, c.Dir)))

		c.For, c.Explain = Length(15*time.Second), explainEach(fakeExplain)
		require.NoError(t, Run(t.Context(), c))
		require.Equal(t, map[string]int{"freshness": 1}, takeCauses(linesOf(t, c.Dir)))
		now, err := ReadParams(c.Dir)
		require.NoError(t, err)
		require.Equal(t, c.For, now.For)
	})
}

// A timed soak may spend only half of its time on searching for the causes of failures, as long as it has new schedules to run. Here the
// soak lasts 20 s, and every run takes 1 s and fails.
func TestTimedSoakGivesHalfItsTimeToNewSchedules(t *testing.T) {
	for name, test := range map[string]struct {
		workers              int
		seeds                uint64
		stopsAtFirst         bool
		search               time.Duration // how long the search for one cause takes
		wantRuns, wantCauses int
	}{
		"an endless search for a cause stops after half the time": {workers: 1, seeds: 1000, search: time.Hour, wantRuns: 10},
		"each of three workers keeps half its time for new runs":  {workers: 3, seeds: 1000, search: time.Hour, wantRuns: 30},
		"several searches for causes together get half the time": {
			workers: 1, seeds: 1000, search: 4 * time.Second, wantRuns: 10, wantCauses: 2,
		},
		"short searches for causes leave their unused time to new runs": {
			workers: 1, seeds: 1000, search: time.Second, wantRuns: 15, wantCauses: 5,
		},
		"a search for a cause gets all remaining time after the last seed": {
			workers: 1, seeds: 1, search: 15 * time.Second, wantRuns: 1, wantCauses: 1,
		},
		"a search for a cause gets all remaining time once Enough has stopped the runs": {
			workers: 1, seeds: 1000, stopsAtFirst: true, search: 15 * time.Second, wantRuns: 1, wantCauses: 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := testConfig(t.TempDir())
				c.For = Length(20 * time.Second)
				c.Workers = test.workers
				c.Last = test.seeds
				if test.stopsAtFirst {
					c.Enough = func(Line) bool { return true }
				}
				c.Run = func(_ context.Context, seed uint64, _ schedule.Schedule) *harness.Result {
					time.Sleep(time.Second)
					// The failures of one problem are shrunk one after the other, so it takes a problem for each worker to keep all busy.
					diagnosis := fmt.Sprint("problem-", seed%uint64(test.workers))
					failed := record.Verdict{Check: "freshness", Outcome: record.Failed, Diagnosis: diagnosis}
					return &harness.Result{Outcome: record.Failed, Verdicts: []record.Verdict{failed}}
				}
				c.Explain = explainEach(func(ctx context.Context, _ uint64, _ schedule.Schedule, _ Failure) Explained {
					select {
					case <-ctx.Done():
					case <-time.After(test.search):
					}
					return Explained{Kind: "Kill"}
				})
				require.NoError(t, Run(t.Context(), c))

				s, _, err := Merge(c.Dir)
				require.NoError(t, err)
				require.Equal(t, test.wantRuns, s.Outcomes.Failed)
				require.Equal(t, test.wantCauses, takeCauses(linesOf(t, c.Dir))["freshness"])
			})
		})
	}
}

func TestSoakAbortsAfterConsecutiveUnjudgedRuns(t *testing.T) {
	dir := t.TempDir()
	c := testConfig(dir)
	c.Last, c.Workers = 3000, 1
	c.Run = func(ctx context.Context, seed uint64, s schedule.Schedule) *harness.Result {
		if seed <= 50 || ctx.Err() != nil {
			return fakeRun(ctx, seed, s)
		}
		return &harness.Result{Outcome: record.NotJudged, Cause: "no space left on device"}
	}
	err := Run(t.Context(), c)
	require.ErrorIs(t, err, ErrHopeless)
	require.ErrorContains(t, err, "no space left on device")
	require.LessOrEqual(t, len(linesOf(t, dir)), 150)
}

func TestSoakRecordsWhetherItEndedByItself(t *testing.T) {
	isUnfinished := func(t *testing.T, dir string) bool {
		s, _, err := Merge(dir)
		require.NoError(t, err)
		return len(s.Unfinished) > 0
	}

	for name, test := range map[string]struct {
		length time.Duration
		// The soak is interrupted after the seed interruptAt, and Config.Enough returns true for the seed enough.
		interruptAt, enough uint64
		wantUnfinished      bool
	}{
		"is finished after it has run all seeds":                      {},
		"is finished when its time is up":                             {length: 5 * time.Second},
		"is unfinished if Enough ends it with seeds left":             {enough: 3, wantUnfinished: true},
		"is unfinished if Enough ends it with time left":              {length: 5 * time.Second, enough: 3, wantUnfinished: true},
		"is finished if Enough ends it at the last seed":              {enough: 10},
		"is finished if Enough ends it when its time is up":           {length: 5 * time.Second, enough: 5},
		"is unfinished if it is interrupted with seeds left":          {interruptAt: 3, wantUnfinished: true},
		"is unfinished if a timed soak is interrupted with time left": {length: 5 * time.Second, interruptAt: 3, wantUnfinished: true},
		"is finished if it is interrupted only after the last seed":   {interruptAt: 10},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, interrupt := context.WithCancel(t.Context())
				defer interrupt()
				c := testConfig(t.TempDir())
				c.Last = 10
				c.Workers = 1
				c.For = Length(test.length)
				c.Enough = func(l Line) bool { return l.Seed == test.enough }
				c.Run = func(ctx context.Context, seed uint64, s schedule.Schedule) *harness.Result {
					time.Sleep(time.Second)
					return fakeRun(ctx, seed, s)
				}
				c.Done = func(l Line) {
					assert.True(t, isUnfinished(t, c.Dir), "a kill would leave this")
					if l.Seed == test.interruptAt {
						interrupt()
					}
				}
				require.NoError(t, Run(ctx, c))
				require.Equal(t, test.wantUnfinished, isUnfinished(t, c.Dir))

				c.Resume = true
				c.For *= 2
				c.Enough = nil
				require.NoError(t, Run(t.Context(), c))
				require.False(t, isUnfinished(t, c.Dir))
			})
		})
	}
}

// Earlier releases saved a soak that --first had stopped as finished.
func TestFinishedSoakWithSeedsLeftLacksRuns(t *testing.T) {
	c := testConfig(t.TempDir())
	c.Last = 10
	c.Workers = 1
	c.Enough = func(l Line) bool { return l.Seed == 3 }
	require.NoError(t, Run(t.Context(), c))
	require.NoError(t, saveProgress(c.Dir, 3, false))

	s, _, err := Merge(c.Dir)
	require.NoError(t, err)
	require.Equal(t, []string{c.Dir}, s.CutOff)
}

func TestRefusedResumeKeepsUnfinishedState(t *testing.T) {
	for _, unfinished := range []bool{false, true} {
		c := testConfig(t.TempDir())
		c.Last = 3
		require.NoError(t, Run(t.Context(), c))
		require.NoError(t, saveProgress(c.Dir, 0, unfinished))

		c.Resume = true
		c.For = Length(time.Hour)
		c.Draw = func(seed uint64) schedule.Schedule { return fakeDraw(seed + 1) }
		require.ErrorContains(t, Run(t.Context(), c), "another version")

		saved, err := readSaved(c.Dir)
		require.NoError(t, err)
		require.Equal(t, unfinished, saved.Unfinished)
	}
}

func TestLineAfterFailedWriteLeavesNoHole(t *testing.T) {
	c := testConfig(t.TempDir())
	results, err := openResults(c.Dir, c.Params)
	require.NoError(t, err)

	// This is the state after a write to a full disk: a part of a line was written, and has been removed.
	_, err = results.file.WriteString(`{"version":1,"se`)
	require.NoError(t, err)
	require.NoError(t, results.file.Truncate(0))

	require.NoError(t, results.append(Line{Version: Version, Seed: 2}))
	require.NoError(t, results.close())
	require.Contains(t, linesOf(t, c.Dir), uint64(2))
}

func TestMergeExpectsEverySeedOfAnEarlierRelease(t *testing.T) {
	c := testConfig(t.TempDir())
	c.Last = 3
	require.NoError(t, Run(t.Context(), c))

	for last, want := range map[uint64][]string{3: nil, 4: {c.Dir}} {
		c.Last = last
		require.NoError(t, savedParams{Params: c.Params}.save(c.Dir))
		s, _, err := Merge(c.Dir)
		require.NoError(t, err)
		require.Equal(t, want, s.CutOff)
	}
}
