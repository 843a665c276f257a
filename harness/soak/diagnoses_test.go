package soak

import (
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
			Oracle: "freshness", Outcome: record.Failed, Evidence: "stale", Diagnosis: name, Symptom: "It stayed.\nIt printed: <b>",
		})
	}
	l := lineOf(seed, schedule.Schedule{}, r)
	if kind != "" {
		l.Explained = []Explained{{Oracle: "freshness", Kind: kind}}
	}
	return l
}

func TestGroupsListAllDiagnoses(t *testing.T) {
	s := summaryOf(t, diagnosedLine(1, "Freeze", "stale-watch"), diagnosedLine(2, "Freeze", "stale-watch", "no-keepalive", "stale-watch"),
		diagnosedLine(3, "", "no-failover"))
	require.Len(t, s.Failures, 1)
	require.Equal(t, "stale-watch", s.Failures[0].Diagnosis)
	stale, _ := diagnosis.Find("stale-watch")
	keepalive, _ := diagnosis.Find("no-keepalive")
	var text, markdown strings.Builder
	s.Print(&text)
	require.Contains(t, text.String(), `FAILED freshness: Freeze: 2 runs, first with seed 1
  `+stale.String()+`
    It stayed.
    It printed: <b>
    Fix: `+stale.Advice()+`
  `+keepalive.String()+`
    It stayed.
    It printed: <b>
    Seen in: 1 run, first with seed 2
    Again: try 2
    Fix: `+keepalive.Advice()+`
  evidence: stale
  again: try 1

1 further failure of freshness, not analysed
  no-failover: `)
	s.Markdown(&markdown)
	require.Contains(t, markdown.String(), "### freshness: Freeze\n\n- **"+stale.String()+
		"** (2 runs, first with seed 1). It stayed. It printed: &lt;b&gt; Fix: "+stale.Advice()+"\n- **no-keepalive: ")
	require.Contains(t, markdown.String(), "- freshness: 1\n  - **no-failover: ")
}

func TestDiagnosesDoNotChangeGroupKeys(t *testing.T) {
	older := failedLine(1, "freshness", Explained{Oracle: "freshness", Kind: "Freeze"})
	s := summaryOf(t, older, diagnosedLine(2, "Freeze", "stale-watch"), diagnosedLine(3, "Freeze", "no-keepalive"))
	s.Compare([]string{"freshness: Freeze"})
	require.Empty(t, s.New())
	require.Len(t, s.Failures, 1)
	require.Equal(t, 3, s.Failures[0].Count)
	require.Len(t, s.Diagnoses, 2)
}
