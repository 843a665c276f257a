package check

import (
	"testing"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

func TestViewMustStayWithinStalenessLimit(t *testing.T) {
	promised := fault("alpha", "Kill", 20, 30, record.FailoverBound{Name: record.UserLimit, Recovery: time.Second})
	checkHistories(t, Freshness{}, []verdictCase{
		{
			name:    "passes if both views show every update promptly",
			history: run(steady("alpha", 1, 40, 0.1), steady("beta", 1, 40, 0.15)),
			want:    record.Passed, evidence: []string{`^worst 150ms of 2s allowed \(beta\)$`},
		},
		{
			name:    "passes at exactly the steady-state limit",
			history: run(seen("alpha", 10, 2, "t", "1")),
			want:    record.Passed, evidence: []string{`^worst 2s of 2s allowed \(alpha\)$`},
		},
		{
			name:    "fails 1 ms above the steady-state limit",
			history: run(seen("alpha", 10, 2.001, "t", "7"), watch("alpha", "/k", 0, 10, never)),
			want:    record.Failed,
			evidence: []string{
				`^the view of alpha was 2\.001s old, 1ms more than allowed: its watch was on m2, which was healthy; ` +
					`from 10\.000s to 12\.001s it lacked checkpoint t = 7 \(revision 1, committed at 10\.000s\); ` +
					`the view had never shown checkpoint t; 2s allowed from 12\.000s on: nothing was wrong with the cluster$`,
			},
		},
		{
			name: "fails 5 ns above the steady-state limit and prints the excess in nanoseconds",
			history: run(commit("alpha", 10, "t", "7"), func(r *record.Record) {
				r.Views = []record.View{{At: at(12) + 5, Cluster: "alpha", Changes: []record.Change{{Subject: subject("t"), Value: "7"}}}}
			}),
			want: record.Failed, evidence: []string{`was 2\.000000005s old, 5ns more than allowed`},
		},
		{
			name: "fails and reports the longest of three stalls",
			history: run(seen("beta", 20, 3, "t", "1"), seen("alpha", 30, 5, "t", "2"),
				seen("alpha", 40, 4, "t", "3")),
			want:     record.Failed,
			evidence: []string{`^the view of alpha was 5s old, 3s more than allowed`, `; this is the longest of 3 violations$`},
		},
		{
			name:     "fails if an update is still missing after 3 s when the manager is closed",
			history:  run(commit("alpha", 47, "t", "1")),
			want:     record.Failed,
			evidence: []string{`was 3s old, 1s more than allowed`, `from 47\.000s to the end at 50\.000s it lacked`},
		},
		{
			name:    "passes but mentions a view that was 20 s old during an outage",
			history: run(noReads("alpha", 15, 40), seen("alpha", 16, 20, "t", "1")),
			want:    record.Passed,
			evidence: []string{`^worst 0s of 2s allowed \(\w+\); a view of alpha was 20s old, which ` +
				`was excused \(the control client's reads failed or took longer than the request timeout\)$`},
		},
		{
			name:    "passes if the view is stale only during the startup time",
			history: run(seen("alpha", 0.5, 5.7, "t", "1")),
			want:    record.Passed, evidence: []string{`^worst 0s of 2s allowed \(alpha\)$`},
		},
		{
			name:    "fails within the startup time if the view had already begun to show updates",
			history: run(seen("alpha", 0.5, 0.1, "t", "1"), seen("alpha", 1, 0.1, "t", "2"), seen("alpha", 2, 3, "t", "3")),
			want:    record.Failed, evidence: []string{`was 3s old, 1s more than allowed`, `2s allowed from 4\.000s on`},
		},
		{
			name:    "fails if the view is still stale 1 ms after the startup time",
			history: run(seen("alpha", 0.5, 5.701, "t", "1")),
			want:    record.Failed, evidence: []string{`from 0\.500s to 6\.201s it lacked`, `2s allowed from 6\.200s on`},
		},
		{
			name:    "passes if the cluster is removed from the manager before the view is too old",
			history: run(commit("alpha", 20, "t", "1"), tenures("alpha", 0, 22)),
			want:    record.Passed,
		},
		{
			name:    "fails if the view was too old just before the cluster was removed from the manager",
			history: run(commit("alpha", 20, "t", "1"), tenures("alpha", 0, 22.1, 30, never), show("alpha", 30.1, "t", "1")),
			want:    record.Failed, evidence: []string{`^the view of alpha was 2\.1s old, 100ms more than allowed`},
		},
		{
			name:    "fails if the view does not show an old entry again after the cluster is removed and added back",
			history: run(seen("alpha", 10, 0.1, "t", "1"), tenures("alpha", 0, 20, 30, never)),
			want:    record.Failed, evidence: []string{`it lacked checkpoint t = 1 .* allowed from 36\.200s on`},
		},
		{
			name:    "passes if the view catches up exactly at the fault's own failover bound",
			history: run(hang("alpha", 19.9, never), seen("alpha", 20, 7.9, "t", "1")),
			want:    record.Passed, evidence: []string{`^worst 7\.9s of 8s allowed`},
		},
		{
			name:    "fails 1 ms after the failover bound while the fault is still active",
			history: run(hang("alpha", 19.9, never), seen("alpha", 20, 7.901, "t", "1")),
			want:    record.Failed,
			evidence: []string{
				`was 7\.901s old, 5\.901s more than allowed`,
				`2s allowed from 27\.900s on: at least 8\.000s had passed since HangDisk\(alpha/m1\) began at 19\.900s`,
			},
		},
		{
			name: "fails if the view stalls again long after an active fault began",
			history: run(hang("alpha", 10, 45), seen("alpha", 11, 3, "t", "1"), seen("alpha", 30, 3, "t", "2"),
				seen("alpha", 40, 3, "t", "3")),
			want:     record.Failed,
			evidence: []string{`was 3s old, 1s more than allowed`, `it lacked checkpoint t = 2 `, `this is the longest of 2 violations`},
		},
		{
			name:    "fails if the view was already too old when the fault began",
			history: run(seen("alpha", 20, 2.2, "t", "1"), hang("alpha", 22.1, 30)),
			want:    record.Failed, evidence: []string{`was 2\.1s old, 100ms more than allowed`, `2s allowed from 22\.000s on`},
		},
		{
			name:    "fails and computes the excess from the last limit if the limit changed during the stall",
			history: run(seen("alpha", 20, 15, "t", "1"), hang("alpha", 23, 28)),
			want:    record.Failed, evidence: []string{`was 15s old, 7s more than allowed`, `8s allowed from 28\.000s on`},
		},
		{
			name:    "passes if the view catches up exactly at the failover bound after a fault ends",
			history: run(hang("alpha", 19, 20), seen("alpha", 21, 7, "t", "1")),
			want:    record.Passed,
		},
		{
			name:     "fails if the failover window ends between a commit and the view that shows it",
			history:  run(hang("alpha", 19, 20), seen("alpha", 25, 4, "t", "1")),
			want:     record.Failed,
			evidence: []string{`2s allowed from 28\.000s on: at least 8\.000s had passed since HangDisk\(alpha/m1\) ended at 20\.000s`},
		},
		{
			name:    "passes if the view recovers exactly at a user limit of 1 s",
			history: run(promised, seen("alpha", 20.1, 0.9, "t", "1")),
			want:    record.Passed,
		},
		{
			name:    "fails if the view recovers 100 ms after a user limit of 1 s",
			history: run(promised, seen("alpha", 20.1, 1, "t", "1")),
			want:    record.Failed,
			evidence: []string{`^the view of alpha was not fresh again 1s after Kill\(alpha/m1\) had begun, ` +
				`despite the manager's promise$`},
		},
		{
			name:    "passes if the view is stale during an outage and for one failover bound afterwards",
			history: run(noReads("alpha", 20, 35), seen("alpha", 20, 19, "t", "1")),
			want:    record.Passed,
		},
		{
			name:    "fails 1 ms after the failover bound that follows an outage",
			history: run(noReads("alpha", 20, 35), seen("alpha", 20, 19.001, "t", "1")),
			want:    record.Failed, evidence: []string{`was 19\.001s old, 17\.001s more than allowed`, `2s allowed from 39\.000s on`},
		},
		{
			name:    "fails if the view goes stale just after an outage of another cluster",
			history: run(noReads("beta", 20, 30), seen("alpha", 31, 3, "t", "1")),
			want:    record.Failed, evidence: []string{`^the view of alpha `},
		},
		{
			name:    "passes and leaves a stall to the isolation check if only another cluster has a fault",
			history: run(hang("alpha", 19, 30), seen("beta", 25, 3, "t", "1")),
			want:    record.Passed,
		},
		{
			name:    "fails if the view stalls while both clusters have a fault",
			history: run(hang("alpha", 19, 30), blackhole("beta", 19, 30), seen("beta", 25, 3, "t", "1")),
			want:    record.Failed, evidence: []string{`^the view of beta `},
		},
		{
			name:    "is skipped for a manager that never had a cluster",
			history: run(commit("alpha", 20, "t", "1"), tenures("alpha"), tenures("beta")),
			want:    record.Skipped, evidence: []string{`^the manager never had a cluster except while starting`},
		},
		{
			name:    "is skipped if an outage lasts for the whole run",
			history: run(tenures("beta"), noReads("alpha", 0, never), commit("alpha", 20, "t", "1")),
			want:    record.Skipped,
		},
	})
}
