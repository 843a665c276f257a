package check

import (
	"testing"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

// brokenGuarantee records that a watch on m2 violated one of etcd's guarantees, for example by delivering an event twice.
func brokenGuarantee(cluster string, when float64, problem string) event {
	return func(r *record.Record) {
		r.Broken = append(r.Broken, delivery.Broken{
			At: at(when), Cluster: cluster, Member: "m2", Key: "/k", Opened: at(3), Problem: problem,
		})
	}
}

func TestBrokenWatchGuaranteeIsNotJudged(t *testing.T) {
	withhold := func(from, to float64) event {
		return all(fault("alpha", "WithholdEvents", from, to, record.FailoverBound{}), func(r *record.Record) {
			withEffect(record.Withheld, "m2")(r)
		})
	}
	checkHistories(t, Promises{}, []verdictCase{
		{name: "is skipped if the manager had no watch", history: run(traffic("alpha", 20, 1, 0, 9)), want: record.Skipped},
		{
			name: "passes if etcd kept every guarantee of its watches", history: run(traffic("alpha", 20, 1, 1, 9)), want: record.Passed,
			evidence: []string{`ordered, unique, atomic and complete`},
		},
		{
			name: "is not judged if etcd broke a guarantee during a fault that should not cause that",
			history: run(hang("alpha", 19, 21), brokenGuarantee("alpha", 20, "something came twice"),
				brokenGuarantee("alpha", 22, "again")),
			want: record.NotJudged,
			evidence: []string{
				`^etcd or a link, not the manager, broke a promise of the watch of /k on alpha/m2, created at 3\.000s: at 20\.000s ` +
					`something came twice; at 20\.000s alpha/m1 led, .*HangDisk\(alpha/m1\) in force; this is the first of 2 violations$`,
			},
		},
		{
			name:    "passes if a fault that withholds events broke the guarantee on purpose",
			history: run(withhold(20, 30), brokenGuarantee("alpha", 20, "x"), brokenGuarantee("alpha", 31, "y")),
			want:    record.Passed, evidence: []string{`^2 promises broken by WithholdEvents\(alpha/m1\), on purpose$`},
		},
		{
			name:    "is not judged if a guarantee was broken before the fault that withholds events",
			history: run(withhold(20, 30), brokenGuarantee("alpha", 19.9, "x")), want: record.NotJudged,
		},
		{
			name:    "is not judged if a guarantee was broken in another cluster than the one that withholds events",
			history: run(withhold(20, 30), brokenGuarantee("beta", 25, "x")), want: record.NotJudged,
		},
	})
}

// health adds a health report of the manager.
func health(cluster string, when float64, what record.Said) event {
	return func(r *record.Record) {
		r.Healths = append(r.Healths, record.Health{At: at(when), Cluster: cluster, Said: what})
	}
}

func TestHealthReportMustMatchStaleness(t *testing.T) {
	up, out, nothing := record.SaysUpToDate, record.SaysOutOfDate, record.SaysNothing
	// The view lacks an update from 20 s to 30 s, so it exceeds the steady-state limit of 2 s from 22 s on.
	stale := all(seen("alpha", 10, 0.1, "t", "1"), seen("alpha", 20, 10, "t", "2"))
	// The hang begins at 20 s and has a failover bound of 8 s, so the view may be stale until 28 s.
	hung := hang("alpha", 20, 40)
	checkHistories(t, Honesty{}, []verdictCase{
		{
			name:    "passes with a stale view if the manager does not report its health",
			history: run(stale), want: record.Passed, evidence: []string{`the manager does not report its health$`},
		},
		{
			name:    "fails if a stale view claims to be up to date",
			history: run(stale, health("alpha", 1, up)),
			want:    record.Failed,
			evidence: []string{`^alpha: from 20\.000s to 30\.000s the view claimed to be up to date, but checkpoint t = 2 \(revision 2, ` +
				`committed at 20\.000s\) was not shown; it had until 22\.000s to notice \(2s allowed: ` +
				`nothing was wrong with the cluster\); at 22\.000s`},
		},
		{
			name:    "passes if the view reports being out of date exactly when it exceeds the limit",
			history: run(stale, health("alpha", 1, up), health("alpha", 22, out), health("alpha", 38, up)),
			want:    record.Passed, evidence: []string{`no stale view claimed to be up to date$`},
		},
		{
			name:    "fails if the view reports being out of date 1 ms late",
			history: run(stale, health("alpha", 1, up), health("alpha", 22.001, out)),
			want:    record.Failed, evidence: []string{`from 20\.000s to 22\.001s .* until 22\.000s`},
		},
		{
			name:    "passes if the view stops reporting its health when it exceeds the limit",
			history: run(stale, health("alpha", 1, up), health("alpha", 22, nothing)), want: record.Passed,
		},
		{
			name: "fails if the view claims to be up to date again before it has caught up",
			history: run(stale, health("alpha", 1, up), health("alpha", 22, out),
				health("alpha", 29, up)),
			want: record.Failed, evidence: []string{`from 29\.000s to 30\.000s .*; at 29\.000s`},
		},
		{
			name:    "passes if the view claims to be up to date again just as it catches up",
			history: run(stale, health("alpha", 1, up), health("alpha", 22, out), health("alpha", 30, up)),
			want:    record.Passed,
		},
		{
			name:    "passes if a stale view claims to be up to date only during the failover window",
			history: run(hung, stale, health("alpha", 1, up), health("alpha", 28, out), health("alpha", 38, up)), want: record.Passed,
		},
		{
			name:    "fails if a stale view claims to be up to date 100 ms past the failover window",
			history: run(hung, stale, health("alpha", 1, up), health("alpha", 28.1, out)),
			want:    record.Failed, evidence: []string{`from 20\.000s to 28\.100s .* until 28\.000s to notice`},
		},
		{
			name: "fails if the view claims to be up to date throughout a long outage",
			history: run(seen("alpha", 10, 0.1, "t", "1"), noReads("alpha", 20, 45), seen("alpha", 21, 25, "t", "2"),
				health("alpha", 1, up)),
			want: record.Failed,
			evidence: []string{
				`it had until 31\.200s to notice \(10\.2s allowed: cut off, since ` +
					`the control client's reads failed or took longer than the request timeout\)`,
			},
		},
		{
			name: "passes if the view reports being out of date within 10.2 s during an outage",
			history: run(seen("alpha", 10, 0.1, "t", "1"), noReads("alpha", 20, 45), seen("alpha", 21, 25, "t", "2"),
				health("alpha", 1, up),
				health("alpha", 31.2, out)),
			want: record.Passed,
		},
		{
			name:    "passes if only the view of another cluster claims to be up to date",
			history: run(stale, health("beta", 1, up)), want: record.Passed,
		},
		{
			name:    "passes if the claim to be up to date was made in an earlier tenure",
			history: run(stale, tenures("alpha", 0, 5, 8, never), health("alpha", 1, up), show("alpha", 8, "t", "1")), want: record.Passed,
		},
		{
			name:    "fails if a fresh view always claims to be out of date",
			history: run(seen("alpha", 10, 0.1, "t", "1"), health("alpha", 1, out)),
			want:    record.Failed,
			evidence: []string{`^alpha: from 6\.200s to the end at 50\.000s the view claimed to be out of date, although it was fresh ` +
				`and nothing was wrong; at 50\.000s`},
		},
		{
			name:    "passes if a view that always claims to be out of date really is stale",
			history: run(commit("alpha", 7, "t", "1"), health("alpha", 1, out)), want: record.Passed,
		},
		{
			name:    "fails from the end of the failover window if a view that has caught up always claims to be out of date",
			history: run(hang("alpha", 10, 20), seen("alpha", 11, 12, "t", "1"), health("alpha", 1, out)),
			want:    record.Failed, evidence: []string{`from 28\.000s to the end at 50\.000s`},
		},
		{
			name:    "fails if the view never reports being up to date again after a recovery",
			history: run(hang("alpha", 10, 20), seen("alpha", 11, 1, "t", "1"), health("alpha", 1, up), health("alpha", 11, out)),
			want:    record.Failed, evidence: []string{`from 28\.000s to the end at 50\.000s`},
		},
		{
			name: "passes if the view reports being up to date 8 s after the failover window",
			history: run(hang("alpha", 10, 20), seen("alpha", 11, 1, "t", "1"), health("alpha", 1, up), health("alpha", 11, out),
				health("alpha", 36, up)), want: record.Passed,
		},
		{
			name:    "passes if a fresh view claims to be out of date for only 8 s before its tenure ends",
			history: run(health("alpha", 1, out), tenures("alpha", 0, 14.2)), want: record.Passed,
		},
		{
			name:    "fails if a fresh view claims to be out of date for 1 ms more than 8 s",
			history: run(health("alpha", 1, out), tenures("alpha", 0, 14.201)),
			want:    record.Failed, evidence: []string{`from 6\.200s to 14\.201s`},
		},
		{
			name: "reports the panic if View panics while the view is stale",
			history: run(stale, health("alpha", 1, up), badCall("alpha", 20, "View panicked"),
				func(r *record.Record) { r.Answers[0].Unseen = true }),
			want: record.Failed, evidence: []string{`View panicked`},
		},
	})
}
