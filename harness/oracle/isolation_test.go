package oracle

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/record"
)

func TestFaultMustNotAffectOtherClusters(t *testing.T) {
	checkHistories(t, Isolation{}, []verdictCase{
		{
			name:    "no cluster has a fault",
			history: run(seen("alpha", 20, 5, "t", "1")),
			want:    record.NotAsked, evidence: []string{`^no cluster had a fault while another was healthy$`},
		},
		{
			name:    "every cluster has a fault",
			history: run(hang("alpha", 10, 20), hang("beta", 10, 20), seen("alpha", 12, 5, "t", "1")),
			want:    record.NotAsked,
		},
		{
			name:    "the other stays calm",
			history: run(hang("alpha", 10, 20), steady("beta", 1, 40, 0.1), seen("alpha", 11, 7, "t", "1")),
			want:    record.Passed, evidence: []string{`^worst 100ms of 2s allowed \(beta\)$`},
		},
		{
			name:    "the other has nothing to show",
			history: run(hang("alpha", 10, 20)),
			want:    record.Passed, evidence: []string{`^worst 0s of 2s allowed \(beta\)$`},
		},
		{
			name:    "the other goes stale",
			history: run(hang("alpha", 10, 20), seen("beta", 12, 3, "t", "1"), watch("beta", "/k", 0, 12, never)),
			evidence: []string{
				`^while only other clusters had a fault, the view of beta was 3s old, 1s more than allowed: its watch was on m2`,
				`it lacked checkpoint t = 1 .* 2s allowed from 14\.000s on`,
			},
		},
		{
			name:     "the other goes stale and stays so when the fault is healed",
			history:  run(hang("alpha", 10, 20), seen("beta", 12, 20, "t", "1")),
			evidence: []string{`was 20s old, .* from 12\.000s to 32\.000s it lacked .* from 14\.000s on`},
		},
		{
			name: "the same with more updates on their way",
			history: run(hang("alpha", 10, 20), commit("beta", 12, "t", "1"), commit("beta", 15, "t", "2"), commit("beta", 19, "t", "3"),
				show("beta", 25, "t", "3")),
			evidence: []string{`was 13s old, .* from 12\.000s to 25\.000s it lacked checkpoint t = 1 .* from 14\.000s on`},
		},
		{
			name:    "earlier staleness is left to freshness",
			history: run(seen("beta", 7.9, 3, "t", "1"), hang("alpha", 10, 20)),
			want:    record.Passed,
		},
		{
			name:     "one that was not yet too stale is not",
			history:  run(seen("beta", 8.1, 3, "t", "1"), hang("alpha", 10, 20)),
			evidence: []string{`allowed from 10\.100s on`},
		},
		{
			name:    "later staleness is left to freshness",
			history: run(hang("alpha", 10, 20), seen("beta", 20, 3, "t", "1")),
			want:    record.Passed,
		},
		{
			name:    "a later excess is left to freshness",
			history: run(hang("alpha", 10, 20), seen("beta", 18, 3, "t", "1")),
			want:    record.Passed,
		},
		{
			name:    "not checked while the manager starts",
			history: run(hang("alpha", 1, 20), seen("beta", 2, 4.2, "t", "1")),
			want:    record.Passed, evidence: []string{`^worst 0s`},
		},
		{
			name:    "a fault of its own, lately over, is an excuse",
			history: run(hang("beta", 9, 10), hang("alpha", 15, 25), seen("beta", 15, 3, "t", "1")),
			want:    record.Passed,
		},
		{
			name:     "and not forever",
			history:  run(hang("beta", 9, 10), hang("alpha", 15, 25), seen("beta", 18.1, 2.1, "t", "1")),
			evidence: []string{`beta was 2\.1s old, .* allowed from 20\.100s on`},
		},
		{
			name: "a fault without a cluster affects none",
			history: run(func(r *record.Record) {
				r.Faults = append(r.Faults, record.Fault{Text: "Reload()", From: at(10), To: at(20)})
			}, seen("beta", 12, 3, "t", "1")),
			want: record.NotAsked,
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
