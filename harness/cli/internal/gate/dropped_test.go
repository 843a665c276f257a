package gate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestDroppedWatchOrRenamedKeyIsUndecided(t *testing.T) {
	const (
		follows = `{"outcome":"passed","harm":{"first_follows":["/config/*","/flags/dark"]}}`
		keeps   = `{"outcome":"passed","harm":{"keys_ms":{"/a":0,"/b":0},"first_keys":{"/a":1,"/b":1}}}`
	)
	following := func(patterns map[string]bool) judge.Harm { return judge.Harm{Follows: patterns} }
	keeping := func(counts map[string]int) judge.Harm { return judge.Harm{KeyCounts: counts} }

	for name, c := range map[string]struct {
		old   string
		own   judge.Harm
		known string
		want  string
	}{
		"a range that is only read once": {
			follows, following(map[string]bool{"/config/*": true, "/flags/dark": false}), "", "not judged: freshness: watch-dropped",
		},
		"a range that is not read at all": {
			follows, following(map[string]bool{"/config/*": true}), "", "not judged: freshness: watch-dropped",
		},
		"a range that a wider watch covers": {follows, following(map[string]bool{"/config/*": true, "/flags/*": true}), "", ""},
		"a dropped watch that is known":     {follows, following(nil), "watch-dropped", ""},
		"a renamed key":                     {keeps, keeping(map[string]int{"/a": 1, "/c": 1}), "", "not judged: own keys: key-renamed"},
		"a renamed key that is known":       {keeps, keeping(map[string]int{"/a": 1, "/c": 1}), "key-renamed", ""},
		"a renamed key that returns much later": {
			keeps,
			judge.Harm{KeyCounts: map[string]int{"/a": 1, "/c": 1}, Keys: map[string]float64{"/a": 0, "/c": 30_000}},
			"key-renamed",
			"new: own keys: missing-longer-than-before",
		},
		"one key in place of two": {
			keeps, keeping(map[string]int{"/c": 1}), "key-renamed", "new: own keys: missing-longer-than-before",
		},
	} {
		t.Run(name, func(t *testing.T) {
			known, err := rank.ReadKnown(c.known, nil)
			require.NoError(t, err)
			r := compareWith(t, scriptedBuild(t, c.old, nil), Subject{Known: known}, func(uint64) *harness.Result {
				return &harness.Result{Outcome: record.Passed, Harm: &c.own}
			})
			require.Equal(t, c.want, rank.ByStatus(r.Failed()))
			require.Equal(t, c.want == "", r.Outcome == record.Passed)
		})
	}
}

func TestWatchesAreComparedAlthoughATrialHasShownTheKeys(t *testing.T) {
	old := scriptedBuild(t, `{"outcome":"passed","harm":{"first_follows":["/config/*"]}}`, nil)
	old.noteHabits(&comparison{own: []sample{{Schedule: "trial"}}, old: []sample{{Outcome: record.Passed, Harm: &judge.Harm{}}}})
	require.NotNil(t, old.keys)

	r := compareWith(t, old, Subject{}, passes)
	require.Equal(t, "not judged: freshness: watch-dropped", rank.ByStatus(r.Failed()))
}

func TestSkipIsUndecidedOnlyIfEverySeedDiffers(t *testing.T) {
	const passed, skipped = `{"outcome":"passed","harm":{}}`, `{"outcome":"not asked"}`
	for name, c := range map[string]struct {
		oldSkips map[int]string
		ownRuns  uint64 // a seed with which the current build does not skip the scenario
		known    string
		want     record.Outcome
	}{
		"all eight seeds differ":                 {want: record.NotJudged},
		"the baseline skips the last seed":       {oldSkips: map[int]string{8: skipped}, want: record.Skipped},
		"the change runs the last seed":          {ownRuns: 8, want: record.Skipped},
		"a line accepts the skip":                {known: "one: skipped", want: record.Skipped},
		"a line accepts another scenario's skip": {known: "other: skipped", want: record.NotJudged},
	} {
		t.Run(name, func(t *testing.T) {
			known, err := rank.ReadKnown(c.known, []string{"one", "other"})
			require.NoError(t, err)
			r := compareWith(t, scriptedBuild(t, passed, c.oldSkips), Subject{Known: known}, func(seed uint64) *harness.Result {
				if seed == c.ownRuns {
					return &harness.Result{Outcome: record.Passed}
				}
				return &harness.Result{Outcome: record.Skipped, Cause: "it has no lease"}
			})
			require.Equal(t, c.want, r.Outcome)
		})
	}
}

func TestBaselineWithoutLeasesIsNotRunForALeaseScenario(t *testing.T) {
	skips := func(uint64) *harness.Result { return &harness.Result{Outcome: record.Skipped} }
	old := scriptedBuild(t, `{"outcome":"passed"}`, nil)

	old.keys = map[string]int{}
	compareWith(t, old, Subject{NeedsLease: true}, skips)
	require.NoFileExists(t, old.Path+".runs")

	old.keys["/a"] = 1
	require.Equal(t, record.NotJudged, compareWith(t, old, Subject{NeedsLease: true}, skips).Outcome)
}
