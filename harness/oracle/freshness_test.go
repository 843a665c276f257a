package oracle

import (
	"testing"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

func TestViewMustStayWithinStalenessLimit(t *testing.T) {
	promised := fault("alpha", "Kill", 20, 30, record.Allowance{Name: record.Promised, Recovery: time.Second})
	checkHistories(t, Freshness{}, []verdictCase{
		{
			name:    "in time throughout",
			history: run(steady("alpha", 1, 40, 0.1), steady("beta", 1, 40, 0.15)),
			want:    record.Passed, evidence: []string{`^worst 150ms of 2s allowed \(beta\)$`},
		},
		{
			name:    "2 s old at most",
			history: run(seen("alpha", 10, 2, "t", "1")),
			want:    record.Passed, evidence: []string{`^worst 2s of 2s allowed \(alpha\)$`},
		},
		{
			name:    "a millisecond older",
			history: run(seen("alpha", 10, 2.001, "t", "7"), watch("alpha", "/k", 0, 10, never)),
			evidence: []string{
				`^the view of alpha was 2\.001s old, 1ms more than allowed: its watch was on m2, which was healthy; ` +
					`from 10\.000s to 12\.001s it lacked checkpoint t = 7 \(revision 1, committed at 10\.000s\); ` +
					`the view had never shown checkpoint t; 2s allowed from 12\.000s on: nothing was wrong with the cluster$`,
			},
		},
		{
			name: "a tiny excess is printed in nanoseconds",
			history: run(commit("alpha", 10, "t", "7"), func(r *record.Record) {
				r.Views = []record.View{{At: at(12) + 5, Cluster: "alpha", Changes: []record.Change{{Subject: subject("t"), Value: "7"}}}}
			}),
			evidence: []string{`was 2\.000000005s old, 5ns more than allowed`},
		},
		{
			name: "the longest comes first",
			history: run(seen("beta", 20, 3, "t", "1"), seen("alpha", 30, 5, "t", "2"),
				seen("alpha", 40, 4, "t", "3")),
			evidence: []string{`^the view of alpha was 5s old, 3s more than allowed`, `; this is the longest of 3 violations$`},
		},
		{
			name:     "never shown until the close",
			history:  run(commit("alpha", 47, "t", "1")),
			evidence: []string{`was 3s old, 1s more than allowed`, `from 47\.000s to the end at 50\.000s it lacked`},
		},
		{
			name:    "a long excused period is reported",
			history: run(noReads("alpha", 15, 40), seen("alpha", 16, 20, "t", "1")),
			want:    record.Passed,
			evidence: []string{`^worst 0s of 2s allowed \(\w+\); a view of alpha was 20s old, which ` +
				`was excused \(the control client's reads failed or took longer than the request timeout\)$`},
		},
		{
			name:    "not checked while the manager starts",
			history: run(seen("alpha", 0.5, 5.7, "t", "1")),
			want:    record.Passed, evidence: []string{`^worst 0s of 2s allowed \(alpha\)$`},
		},
		{
			name:     "the start is over when the view follows",
			history:  run(seen("alpha", 0.5, 0.1, "t", "1"), seen("alpha", 1, 0.1, "t", "2"), seen("alpha", 2, 3, "t", "3")),
			evidence: []string{`was 3s old, 1s more than allowed`, `2s allowed from 4\.000s on`},
		},
		{
			name:     "the start has an end",
			history:  run(seen("alpha", 0.5, 5.701, "t", "1")),
			evidence: []string{`from 0\.500s to 6\.201s it lacked`, `2s allowed from 6\.200s on`},
		},
		{
			name:    "a cluster removed is not followed",
			history: run(commit("alpha", 20, "t", "1"), tenures("alpha", 0, 22)),
			want:    record.Passed,
		},
		{
			name:     "a tenure that is over was judged",
			history:  run(commit("alpha", 20, "t", "1"), tenures("alpha", 0, 22.1, 30, never), show("alpha", 30.1, "t", "1")),
			evidence: []string{`^the view of alpha was 2\.1s old, 100ms more than allowed`},
		},
		{
			name:     "a view starts incomplete in the next tenure",
			history:  run(seen("alpha", 10, 0.1, "t", "1"), tenures("alpha", 0, 20, 30, never)),
			evidence: []string{`it lacked checkpoint t = 1 .* allowed from 36\.200s on`},
		},
		{
			name:    "for T after a fault began a view may be T old, as long as its plan says",
			history: run(hang("alpha", 19.9, never), seen("alpha", 20, 7.9, "t", "1")),
			want:    record.Passed, evidence: []string{`^worst 7\.9s of 8s allowed`},
		},
		{
			name:    "and no longer, although the fault is in force",
			history: run(hang("alpha", 19.9, never), seen("alpha", 20, 7.901, "t", "1")),
			evidence: []string{
				`was 7\.901s old, 5\.901s more than allowed`,
				`2s allowed from 27\.900s on: at least 8\.000s had passed since HangDisk\(alpha/m1\) began at 19\.900s`,
			},
		},
		{
			name: "a view that flaps while a fault lasts",
			history: run(hang("alpha", 10, 45), seen("alpha", 11, 3, "t", "1"), seen("alpha", 30, 3, "t", "2"),
				seen("alpha", 40, 3, "t", "3")),
			evidence: []string{`was 3s old, 1s more than allowed`, `it lacked checkpoint t = 2 `, `this is the longest of 2 violations`},
		},
		{
			name:     "a fault excuses nothing that was too old before it",
			history:  run(seen("alpha", 20, 2.2, "t", "1"), hang("alpha", 22.1, 30)),
			evidence: []string{`was 2\.1s old, 100ms more than allowed`, `2s allowed from 22\.000s on`},
		},
		{
			name:     "the age, the excess and the limit add up, although the limit changed",
			history:  run(seen("alpha", 20, 15, "t", "1"), hang("alpha", 23, 28)),
			evidence: []string{`was 15s old, 7s more than allowed`, `8s allowed from 28\.000s on`},
		},
		{
			name:    "fresh at the very instant at which T after a fault is over",
			history: run(hang("alpha", 19, 20), seen("alpha", 21, 7, "t", "1")),
			want:    record.Passed,
		},
		{
			name:     "too old when T is over, between two points",
			history:  run(hang("alpha", 19, 20), seen("alpha", 25, 4, "t", "1")),
			evidence: []string{`2s allowed from 28\.000s on: at least 8\.000s had passed since HangDisk\(alpha/m1\) ended at 20\.000s`},
		},
		{
			name:    "fresh again within less than 2 s, despite the manager's promise",
			history: run(promised, seen("alpha", 20.1, 0.9, "t", "1")),
			want:    record.Passed,
		},
		{
			name:    "later than it promises",
			history: run(promised, seen("alpha", 20.1, 1, "t", "1")),
			evidence: []string{`^the view of alpha was not fresh again 1s after Kill\(alpha/m1\) had begun, ` +
				`despite the manager's promise$`},
		},
		{
			name:    "not checked during an outage, and for T afterwards",
			history: run(noReads("alpha", 20, 35), seen("alpha", 20, 19, "t", "1")),
			want:    record.Passed,
		},
		{
			name:     "later than that",
			history:  run(noReads("alpha", 20, 35), seen("alpha", 20, 19.001, "t", "1")),
			evidence: []string{`was 19\.001s old, 17\.001s more than allowed`, `2s allowed from 39\.000s on`},
		},
		{
			name:     "a loss of another cluster excuses nothing",
			history:  run(noReads("beta", 20, 30), seen("alpha", 31, 3, "t", "1")),
			evidence: []string{`^the view of alpha `},
		},
		{
			name:    "isolation checks a cluster while only another has a fault",
			history: run(hang("alpha", 19, 30), seen("beta", 25, 3, "t", "1")),
			want:    record.Passed,
		},
		{
			name:     "freshness checks it when both have a fault",
			history:  run(hang("alpha", 19, 30), blackhole("beta", 19, 30), seen("beta", 25, 3, "t", "1")),
			evidence: []string{`^the view of beta `},
		},
		{
			name:    "skipped for a manager that never had a cluster",
			history: run(commit("alpha", 20, "t", "1"), tenures("alpha"), tenures("beta")),
			want:    record.NotAsked, evidence: []string{`^the manager never had a cluster except while starting`},
		},
		{
			name:    "skipped for a manager that was always excused",
			history: run(tenures("beta"), noReads("alpha", 0, never), commit("alpha", 20, "t", "1")),
			want:    record.NotAsked,
		},
	})
}
