package check

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/record"
)

func TestFaultMustNotAffectOtherClusters(t *testing.T) {
	checkHistories(t, Isolation{}, []verdictCase{
		{
			name:    "is skipped if no cluster has a fault",
			history: run(seen("alpha", 20, 5, "t", "1")),
			want:    record.Skipped, evidence: []string{`^no cluster had a fault while another was healthy$`},
		},
		{
			name:    "is skipped if every cluster has a fault at the same time",
			history: run(hang("alpha", 10, 20), hang("beta", 10, 20), seen("alpha", 12, 5, "t", "1")),
			want:    record.Skipped,
		},
		{
			name:    "passes if the view of the healthy cluster stays fresh",
			history: run(hang("alpha", 10, 20), steady("beta", 1, 40, 0.1), seen("alpha", 11, 7, "t", "1")),
			want:    record.Passed, evidence: []string{`^worst 100ms of 2s allowed \(beta\)$`},
		},
		{
			name:    "passes if the healthy cluster has no updates",
			history: run(hang("alpha", 10, 20)),
			want:    record.Passed, evidence: []string{`^worst 0s of 2s allowed \(beta\)$`},
		},
		{
			name:    "fails if the view of the healthy cluster goes stale",
			history: run(hang("alpha", 10, 20), seen("beta", 12, 3, "t", "1"), watch("beta", "/k", 0, 12, never)),
			want:    record.Failed,
			evidence: []string{
				`^while only other clusters had a fault, the view of beta was 3s old, 1s more than allowed: its watch was on m2`,
				`it lacked checkpoint t = 1 .* 2s allowed from 14\.000s on`,
			},
		},
		{
			name:    "fails if the view of the healthy cluster goes stale and stays stale after the fault",
			history: run(hang("alpha", 10, 20), seen("beta", 12, 20, "t", "1")),
			want:    record.Failed, evidence: []string{`was 20s old, .* from 12\.000s to 32\.000s it lacked .* from 14\.000s on`},
		},
		{
			name: "fails and reports the oldest of several updates that the healthy cluster's view lacks",
			history: run(hang("alpha", 10, 20), commit("beta", 12, "t", "1"), commit("beta", 15, "t", "2"), commit("beta", 19, "t", "3"),
				show("beta", 25, "t", "3")),
			want:     record.Failed,
			evidence: []string{`was 13s old, .* from 12\.000s to 25\.000s it lacked checkpoint t = 1 .* from 14\.000s on`},
		},
		{
			name:    "passes if the view was already too old before the other cluster's fault",
			history: run(seen("beta", 7.9, 3, "t", "1"), hang("alpha", 10, 20)),
			want:    record.Passed,
		},
		{
			name:    "fails if an update from before the other cluster's fault becomes too old during it",
			history: run(seen("beta", 8.1, 3, "t", "1"), hang("alpha", 10, 20)),
			want:    record.Failed, evidence: []string{`allowed from 10\.100s on`},
		},
		{
			name:    "passes if the stall begins when the other cluster's fault ends",
			history: run(hang("alpha", 10, 20), seen("beta", 20, 3, "t", "1")),
			want:    record.Passed,
		},
		{
			name:    "passes if the view exceeds its limit only after the other cluster's fault",
			history: run(hang("alpha", 10, 20), seen("beta", 18, 3, "t", "1")),
			want:    record.Passed,
		},
		{
			name:    "passes if the view is stale only during the startup time",
			history: run(hang("alpha", 1, 20), seen("beta", 2, 4.2, "t", "1")),
			want:    record.Passed, evidence: []string{`^worst 0s`},
		},
		{
			name:    "passes if the stale cluster is still in the failover window of its own fault",
			history: run(hang("beta", 9, 10), hang("alpha", 15, 25), seen("beta", 15, 3, "t", "1")),
			want:    record.Passed,
		},
		{
			name:    "fails if the stall begins after the failover window of the cluster's own fault",
			history: run(hang("beta", 9, 10), hang("alpha", 15, 25), seen("beta", 18.1, 2.1, "t", "1")),
			want:    record.Failed, evidence: []string{`beta was 2\.1s old, .* allowed from 20\.100s on`},
		},
		{
			name: "is skipped if the only fault belongs to no cluster",
			history: run(func(r *record.Record) {
				r.Faults = append(r.Faults, record.Fault{Text: "Reload()", From: at(10), To: at(20)})
			}, seen("beta", 12, 3, "t", "1")),
			want: record.Skipped,
		},
	})
}

func TestStallFromOwnFaultIsLeftToFreshness(t *testing.T) {
	stall := all(hang("beta", 9, 10), seen("beta", 11, 20, "t", "1"))
	for _, history := range []*record.Record{run(stall), run(stall, hang("alpha", 15, 25))} {
		require.Equal(t, record.Failed, judge(Freshness{}, history).Outcome)
		require.NotEqual(t, record.Failed, judge(Isolation{}, history).Outcome)
	}
}
