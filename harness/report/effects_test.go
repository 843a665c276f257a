package report

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/record"
)

// withProbes returns a record with one probe for each character of pattern, half a second apart. An x stands for a probe that fails.
func withProbes(pattern string) *record.Record {
	r := &record.Record{}
	for i, c := range pattern {
		p := record.Probe{From: time.Duration(i) * time.Second / 2}
		if p.To = p.From + 10*time.Millisecond; c == 'x' {
			p.Error = fmt.Sprint("failure ", i)
		}
		r.Probes = append(r.Probes, p)
	}
	return r
}

func TestProbesAreStoredAsSeries(t *testing.T) {
	require.Equal(t, []Probes{
		{0, 1010, 3, ""}, {1500, 2010, 2, "failure 3"}, {2500, 2510, 1, ""}, {3000, 3010, 1, "failure 6"},
	}, probes(withProbes("...xx.x")))
}

func TestAlternatingProbesKeepTheirCounts(t *testing.T) {
	stored := probes(withProbes(strings.Repeat("..x", 5000)))
	require.LessOrEqual(t, len(stored), maxSeries)
	counts := map[bool]int{}
	for _, p := range stored {
		counts[p.Error == ""] += p.Count
	}
	require.Equal(t, map[bool]int{true: 10000, false: 5000}, counts)
}

func TestThousandsOfWorkLinesAreBounded(t *testing.T) {
	r := &record.Record{}
	for i := range 10000 {
		at := time.Duration(i) * 3 * time.Second
		if i >= 5000 {
			at += time.Hour
		}
		r.Work = append(r.Work, record.Work{From: at, To: at, Line: fmt.Sprint("block ", i)})
	}
	require.Equal(t, []Work{{0, 14_997_000, "block 0"}, {18_600_000, 33_597_000, "block 5000"}}, work(r))
}

func TestOutageIsNotStoredAsStaleness(t *testing.T) {
	r := testResult()
	r.Verdicts = []record.Verdict{{
		Check: "availability", Outcome: record.Failed, Cluster: "alpha", At: time.Second,
		Violations: []record.Violation{{Cluster: "alpha", From: time.Second, To: 3 * time.Second}},
	}}
	stored := NewRun(r, "").Record
	require.Equal(t, []Outage{{1000, 3000}}, stored.Outages)
	require.Empty(t, stored.Periods)
}
