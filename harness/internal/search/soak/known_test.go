package soak

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

func TestUnshrunkFailureNeedsALineOrAKnownTwin(t *testing.T) {
	shrunk := []Line{diagnosedLine(1, "Freeze", "stale-watch"), diagnosedLine(2, "Freeze", "")}
	otherTrigger := diagnosedLine(3, "", "")
	otherTrigger.Failed[0].Trigger = "compacted"
	halfShrunk := diagnosedLine(3, "Freeze", "stale-watch", "no-keepalive")
	halfShrunk.Explained[0].Diagnosis = "stale-watch"
	for name, test := range map[string]struct {
		last  Line
		known string
		isNew bool
	}{
		"is known if a shrunk known failure has the same diagnosis":                 {diagnosedLine(3, "", "stale-watch"), "", false},
		"is known if it and a shrunk known failure both lack a diagnosis":           {diagnosedLine(3, "", ""), "", false},
		"is new if no shrunk failure has its diagnosis":                             {diagnosedLine(3, "", "no-keepalive"), "", true},
		"is new if its run was shrunk only for another diagnosis":                   {halfShrunk, "", true},
		"is new if it has no diagnosis and another trigger than the shrunk failure": {otherTrigger, "", true},
		"is known if the known file lists its diagnosis": {
			diagnosedLine(3, "", "no-keepalive"), "no-keepalive", false,
		},
		"is known if the known file lists its check": {diagnosedLine(3, "", "no-keepalive"), "freshness", false},
		"is known if it has no diagnosis and the known file lists undiagnosed failures of its check": {
			otherTrigger, "freshness: undiagnosed", false,
		},
		"is new if the known file lists its diagnosis only for one scenario": {
			diagnosedLine(3, "", "no-keepalive"), "hung-leader: no-keepalive", true,
		},
	} {
		s := summaryOf(t, append(shrunk, test.last)...)
		s.Compare([]string{"freshness: Freeze", cmp.Or(test.known, "leaks")})
		require.Equal(t, test.isNew, len(s.New()) > 0, name)
		var text, markdown strings.Builder
		s.Print(&text)
		s.Markdown(&markdown)
		require.Equal(t, test.isNew, strings.Contains(text.String(), "new: ") && strings.Contains(text.String(), "gain: try 3"), name)
		require.Equal(t, test.isNew, strings.Contains(markdown.String(), "new: "), name)
	}
}

func TestBroadLineGetsWorkingReplacements(t *testing.T) {
	for line, kind := range map[string]string{"freshness": "", "freshness: Kill": "Kill"} {
		lines := []Line{diagnosedLine(1, kind, "stale-watch"), diagnosedLine(2, kind, "no-keepalive"), diagnosedLine(3, kind, "")}
		s := summaryOf(t, lines...)
		s.Compare([]string{line})
		require.Empty(t, s.New())
		var text, markdown strings.Builder
		s.Print(&text)
		s.Markdown(&markdown)
		require.Contains(t, text.String(), `"`+line+`" hides 3 problems, and would hide a new one. Use these lines instead:
  freshness: undiagnosed
  no-keepalive
  stale-watch
`)
		require.Contains(t, markdown.String(), "instead:\n\n    freshness: undiagnosed\n    no-keepalive\n    stale-watch\n")

		instead := s.Replacements[line]
		s = summaryOf(t, append(lines, diagnosedLine(4, kind, "no-failover"))...)
		s.Compare(instead)
		require.Empty(t, s.Replacements)
		require.Empty(t, s.Gone)
		require.Equal(t, []string{line}, s.New())
		require.Len(t, s.NewFailures, 1)
		require.Equal(t, "no-failover", s.NewFailures[0].Diagnosis)
	}
}

func TestDecodedSummaryCanBeCompared(t *testing.T) {
	saved, err := json.Marshal(summaryOf(t, diagnosedLine(1, "Kill", "stale-watch"), diagnosedLine(2, "Freeze", "no-keepalive")))
	require.NoError(t, err)
	var s Summary
	require.NoError(t, json.Unmarshal(saved, &s))
	s.Compare([]string{"freshness: Kill"})
	require.Equal(t, []string{"freshness: Freeze"}, s.New())
}

func TestEachProblemIsExplained(t *testing.T) {
	c := testConfig(t.TempDir())
	c.Workers, c.Last = 1, 20
	c.Run = func(_ context.Context, seed uint64, _ schedule.Schedule) *harness.Result {
		r := &harness.Result{Outcome: record.Failed}
		names := []string{"stale-watch", "stale-watch"}
		if seed > 10 {
			names = append(names, "no-keepalive")
		}
		for _, name := range names {
			r.Verdicts = append(r.Verdicts, record.Verdict{Check: "freshness", Outcome: record.Failed, Diagnosis: name})
		}
		return r
	}
	explained := map[string][]uint64{}
	c.Explain = explainEach(func(_ context.Context, seed uint64, _ schedule.Schedule, f Failure) Explained {
		explained[f.Diagnosis] = append(explained[f.Diagnosis], seed)
		return Explained{Kind: "for " + f.Diagnosis}
	})
	require.NoError(t, Run(t.Context(), c))
	c.Resume = true
	require.NoError(t, Run(t.Context(), c))
	require.Equal(t, map[string][]uint64{"stale-watch": {1, 2, 3, 4, 5}, "no-keepalive": {11, 12, 13, 14, 15}}, explained)
	s, _, err := Merge(c.Dir)
	require.NoError(t, err)
	s.Compare([]string{"freshness: for stale-watch"})
	require.Equal(t, []string{"freshness: for no-keepalive"}, s.New())
}

func TestSoakStopsOnlyAtANewCause(t *testing.T) {
	known := []string{"freshness: Kill"}
	for name, test := range map[string]struct {
		workers  int
		newCause uint64 // the seed whose failure has another cause
		wantRuns int
	}{
		"it runs all seeds if every cause is known":      {workers: 1, wantRuns: 20},
		"it runs all seeds with several workers":         {workers: 4, wantRuns: 20},
		"it stops at a new cause of a known failure too": {workers: 1, newCause: 3, wantRuns: 3},
	} {
		t.Run(name, func(t *testing.T) {
			c := testConfig(t.TempDir())
			c.Last = 20
			c.Workers = test.workers
			c.Run = func(context.Context, uint64, schedule.Schedule) *harness.Result {
				return &harness.Result{Outcome: record.Failed, Verdicts: []record.Verdict{{Check: "freshness", Outcome: record.Failed}}}
			}
			c.Explain = explainEach(func(_ context.Context, seed uint64, _ schedule.Schedule, _ Failure) Explained {
				if seed == test.newCause {
					return Explained{Kind: "Freeze"}
				}
				return Explained{Kind: "Kill"}
			})

			for _, c.Resume = range []bool{false, true} {
				c.StopAtNewFailure(rank.ParseKnown(known), "")
				require.NoError(t, Run(t.Context(), c))
				s, _, err := Merge(c.Dir)
				require.NoError(t, err)
				s.Compare(known)
				require.Equal(t, test.wantRuns, s.Schedules)
				require.Equal(t, test.newCause != 0, len(s.NewFailures) > 0)
				require.Empty(t, s.CutOff)
			}
		})
	}
}
