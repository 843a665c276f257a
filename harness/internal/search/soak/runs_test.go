package soak

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/report/page"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

func TestPageNeedsNoSoakDirectory(t *testing.T) {
	const shrunk = "seed 2\nfails freshness\ncluster alpha 3\n1s for 12s Kill(alpha/m1)\n"
	const steps = "generated; cluster alpha 3; watch alpha/m1; 1s for 12s Kill(alpha/m1)"
	c := testConfig(t.TempDir())
	c.Last = 2
	c.Run = func(context.Context, uint64, schedule.Schedule) *harness.Result {
		failure := record.Verdict{Check: "freshness", Outcome: record.Failed}
		return &harness.Result{Outcome: record.Failed, Again: "stormwatch try 'until 1s' --within 5s", Verdicts: []record.Verdict{failure}}
	}
	c.Explain = explainEach(func(_ context.Context, seed uint64, _ schedule.Schedule, _ Failure) Explained {
		if seed == 1 {
			return Explained{Problem: "it did not fail when rerun"}
		}
		return Explained{Kind: "Kill", Text: "It needs 12 s.", File: "shrunk.txt"}
	})
	require.NoError(t, Run(t.Context(), c))
	require.NoError(t, os.WriteFile(filepath.Join(c.Dir, "shrunk.txt"), []byte(shrunk), 0o600))
	s, _, err := Merge(c.Dir)
	require.NoError(t, err)

	runs := s.PageRuns(nil)
	require.WithinDuration(t, time.Now(), runs[0].Started, time.Hour)
	var html strings.Builder
	require.NoError(t, page.Write(&html, runs, page.Options{}))
	_, header, _ := strings.Cut(html.String(), "<header>")
	header, _, _ = strings.Cut(header, "</header>")
	require.Contains(t, header, "2 runs: 0 passed, 2 failed")
	require.Regexp(t, `>2 runs</a>: <a [^>]*>seed 2<`, header, "the example is the run that was shrunk")
	require.Contains(t, header, ">"+steps+"</code>")
	require.Contains(t, header, ">stormwatch try &#39;"+steps+"&#39; --within 5s<")
	require.NotContains(t, html.String(), c.Dir)

	executed := report.Run{Seed: 2, Schedule: shrunk, Inevitable: &report.Inevitable{}, Record: &report.Record{}}
	require.Len(t, s.PageRuns([]report.Run{executed}), len(runs), "a copy with a record replaces the one from the file")
}

func TestShrunkCopyKeepsItsOwnCommand(t *testing.T) {
	failure := record.Verdict{Check: "freshness", Outcome: record.Failed}
	details := &caseDetails{failure: Failure{Check: "freshness"}, group: Group{File: "missing.txt", Again: "try WHOLE"}}
	s := &Summary{results: []*harness.Result{{Seed: 1, Outcome: record.Failed}}, cases: []failureCase{{1, details}}}
	shrunk := report.Run{
		Seed: 1, Again: "try SHRUNK", Verdicts: []record.Verdict{failure}, Inevitable: &report.Inevitable{}, Record: &report.Record{},
	}
	runs := s.PageRuns([]report.Run{shrunk})
	require.Equal(t, "try WHOLE", runs[0].Verdicts[0].Again)
	require.Equal(t, "try SHRUNK", runs[1].Verdicts[0].Again)
}
