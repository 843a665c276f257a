package soak

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/diagnosis"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// diagnosedLine returns the line of a run in which freshness failed once for each diagnosis.
func diagnosedLine(seed uint64, kind string, names ...string) Line {
	r := &harness.Result{Outcome: record.Failed, Again: failedLine(seed, "").Again}
	for _, name := range names {
		r.Verdicts = append(r.Verdicts, record.Verdict{
			Check: "freshness", Outcome: record.Failed, Evidence: "stale", Diagnosis: name, Symptom: "It stayed.\nIt printed: <b>",
		})
	}
	l := lineOf(seed, schedule.Schedule{}, r)
	if kind != "" {
		l.Explained = []Explained{{Check: "freshness", Kind: kind}}
	}
	return l
}

func TestEachProblemHasItsOwnEntry(t *testing.T) {
	s := summaryOf(t, diagnosedLine(1, "Freeze", "stale-watch"), diagnosedLine(2, "Freeze", "stale-watch", "no-keepalive", "stale-watch"),
		diagnosedLine(3, "", "no-failover"))
	require.Len(t, s.Failures, 1)
	require.Equal(t, "stale-watch", s.Failures[0].Diagnosis)
	stale, _ := diagnosis.Find("stale-watch")
	keepalive, _ := diagnosis.Find("no-keepalive")
	var text, markdown strings.Builder
	s.Compare([]string{"stale-watch", "no-failover"})
	s.Print(&text)
	require.True(t, strings.HasPrefix(text.String(), `new: `+keepalive.String()+`
  Seen in 1 run. With seed 2:
  It stayed.
  It printed: <b>
  Evidence: stale
  Fix: `+keepalive.Advice()+`
  again: try 2

known: `+stale.String()+`
  Seen in 2 runs. With seed 1:
`), text.String())
	s.Markdown(&markdown)
	require.Regexp(t, `(?s)2 known.*### new: no-keepalive.*&lt;b&gt;.*try 2.*### known: stale-watch.*try 1`, markdown.String())
}

func TestDiagnosesDoNotChangeGroupKeys(t *testing.T) {
	older := failedLine(1, "freshness", Explained{Check: "freshness", Kind: "Freeze"})
	s := summaryOf(t, older, diagnosedLine(2, "Freeze", "stale-watch"), diagnosedLine(3, "Freeze", "no-keepalive"))
	s.Compare([]string{"freshness: Freeze"})
	require.Empty(t, s.New())
	require.Len(t, s.Failures, 1)
	require.Equal(t, 3, s.Failures[0].Count)
	require.Len(t, s.Diagnoses, 2)
}

func TestSummaryFromJSONKeepsItsProblems(t *testing.T) {
	s := summaryOf(t, diagnosedLine(1, "Freeze", "stale-watch"), diagnosedLine(2, "Freeze", "stale-watch", "no-keepalive"))
	saved, err := json.Marshal(s)
	require.NoError(t, err)
	var read Summary
	require.NoError(t, json.Unmarshal(saved, &read))

	read.Compare([]string{"stale-watch"})
	require.Contains(t, read.Head(), "; 1 new problem, 1 known")
}
