package lanes_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/report/lanes"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
)

// markup is output of a program that the picture must escape, so that a browser does not read it as HTML.
const markup = `<script>"&`

func runOf(outcome record.Outcome, r report.Record, verdicts ...record.Verdict) report.Run {
	r.End, r.Clusters = 40_000, []report.Cluster{{Name: "alpha", Members: []string{"m1"}}}
	return report.Run{Outcome: outcome, Verdicts: verdicts, Record: &r}
}

func TestFailedProbesAreDrawnAndDescribed(t *testing.T) {
	run := runOf(record.Failed, report.Record{Managed: report.Managed{
		Probes:  []report.Probes{{To: 5000, Count: 10}, {From: 5500, To: 30_000, Count: 12, Error: markup}},
		Outages: []report.Outage{{From: 18_000, To: 30_000}},
	}}, record.Verdict{Check: "availability", Outcome: record.Failed})
	picture := render(t, run, lanes.Options{})
	requireWellFormed(t, picture)
	require.NotContains(t, picture, markup)
	require.Regexp(t, `<rect class="unanswered" x="5500" y="\d+" width="24500"`, picture)
	require.Regexp(t, `<rect class="outage" x="18000" y="\d+" width="12000"`, picture)
	require.Equal(t, "For 12 seconds requests to the program kept failing, although etcd could be read: “"+markup+"”.",
		lanes.Sentence(run))
	require.Contains(t, lanes.Words(run), "alpha: 12 of 22 probes failed, more than allowed from 18.00s to 30.00s.")
	require.Contains(t, lanes.Legend(run), lanes.Key{Class: "unanswered", Words: "probes fail"})

	run.Outcome, run.Verdicts, run.Record.Outages = record.Passed, nil, nil
	require.Equal(t, "All is well: 12 of 22 probes failed, which is within the limit.", lanes.Sentence(run))
}

func TestUnlockedWorkMarksInstance(t *testing.T) {
	run := runOf(record.Failed, report.Record{
		Managed: report.Managed{Work: []report.Work{{From: 1000, To: 24_000, Line: markup}}},
		Others:  []report.Other{{Number: 2, Managed: report.Managed{Work: []report.Work{{From: 12_000, To: 40_000, Line: "working"}}}}},
		Periods: []report.ViolationPeriod{{Cluster: "alpha", Managers: []int{1}, Lock: "leader", From: 12_000, To: 24_000}},
	}, record.Verdict{Check: "one owner", Finding: "claimed wrongly", Outcome: record.Failed})
	picture := render(t, run, lanes.Options{})
	requireWellFormed(t, picture)
	require.NotContains(t, picture, markup)
	require.Equal(t, 2, strings.Count(picture, `<rect class="working"`))
	require.Equal(t, 1, strings.Count(picture, `data-tip="it worked without the lock for 12s"`))
	require.Equal(t, "For 12 seconds instance 1 acted as the leader without holding the lock, and printed lines such as “"+markup+"”.",
		lanes.Sentence(run))
}
