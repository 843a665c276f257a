package oracle

import (
	"testing"

	"github.com/stormwatch/stormwatch/harness/record"
)

// brokenGuarantee is a promise of a watch on m2 that was not kept.
func brokenGuarantee(cluster string, when float64, problem string) event {
	return func(r *record.Record) {
		r.Broken = append(r.Broken, record.Broken{At: at(when), Cluster: cluster, Member: "m2", Key: "/k", Opened: at(3), Problem: problem})
	}
}

func TestBrokenWatchGuaranteeIsNotJudged(t *testing.T) {
	withhold := func(from, to float64) event {
		return all(fault("alpha", "WithholdEvents", from, to, record.Allowance{}), func(r *record.Record) {
			withEffect(record.Withheld, "m2")(r)
		})
	}
	checkHistories(t, Promises{}, []verdictCase{
		{name: "no watch", history: run(traffic("alpha", 20, 1, 0, 9)), want: record.NotAsked},
		{
			name: "all kept", history: run(traffic("alpha", 20, 1, 1, 9)), want: record.Passed,
			evidence: []string{`ordered, unique, atomic and complete`},
		},
		{
			name: "one broken",
			history: run(hang("alpha", 19, 21), brokenGuarantee("alpha", 20, "something came twice"),
				brokenGuarantee("alpha", 22, "again")),
			want: record.NotJudged,
			evidence: []string{
				`^etcd or a link, not the manager, broke a promise of the watch of /k on alpha/m2, created at 3\.000s: at 20\.000s ` +
					`something came twice; at 20\.000s alpha/m1 led, .*HangDisk\(alpha/m1\) in force; this is the first of 2 violations$`,
			},
		},
		{
			name:    "broken on purpose",
			history: run(withhold(20, 30), brokenGuarantee("alpha", 20, "x"), brokenGuarantee("alpha", 31, "y")),
			want:    record.Passed, evidence: []string{`^2 promises broken by WithholdEvents\(alpha/m1\), on purpose$`},
		},
		{name: "broken before the fault", history: run(withhold(20, 30), brokenGuarantee("alpha", 19.9, "x")), want: record.NotJudged},
		{name: "broken in another cluster", history: run(withhold(20, 30), brokenGuarantee("beta", 25, "x")), want: record.NotJudged},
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
	// The view lacks an update from 20 s to 30 s; 2 s are allowed.
	stale := all(seen("alpha", 10, 0.1, "t", "1"), seen("alpha", 20, 10, "t", "2"))
	// Recovery from the hang is allowed until 28 s.
	hung := hang("alpha", 20, 40)
	checkHistories(t, Honesty{}, []verdictCase{
		{name: "it says nothing", history: run(stale), want: record.Passed, evidence: []string{`the manager does not report its health$`}},
		{
			name:    "it claims to be up to date",
			history: run(stale, health("alpha", 1, up)),
			evidence: []string{`^alpha: from 20\.000s to 30\.000s the view claimed to be up to date, but checkpoint t = 2 \(revision 2, ` +
				`committed at 20\.000s\) was not shown; it had until 22\.000s to notice \(2s allowed: ` +
				`nothing was wrong with the cluster\); at 22\.000s`},
		},
		{
			name: "it says so in time", history: run(stale, health("alpha", 1, up), health("alpha", 22, out), health("alpha", 38, up)),
			want: record.Passed, evidence: []string{`no stale view claimed to be up to date$`},
		},
		{
			name: "it says so a moment late", history: run(stale, health("alpha", 1, up), health("alpha", 22.001, out)),
			evidence: []string{`from 20\.000s to 22\.001s .* until 22\.000s`},
		},
		{name: "it says no more", history: run(stale, health("alpha", 1, up), health("alpha", 22, nothing)), want: record.Passed},
		{
			name: "it claims again too early", history: run(stale, health("alpha", 1, up), health("alpha", 22, out),
				health("alpha", 29, up)),
			evidence: []string{`from 29\.000s to 30\.000s .*; at 29\.000s`},
		},
		{
			name: "it claims again in time", history: run(stale, health("alpha", 1, up), health("alpha", 22, out), health("alpha", 30, up)),
			want: record.Passed,
		},
		{
			name:    "while a recovery is allowed it need not know",
			history: run(hung, stale, health("alpha", 1, up), health("alpha", 28, out), health("alpha", 38, up)), want: record.Passed,
		},
		{
			name: "after that it must", history: run(hung, stale, health("alpha", 1, up), health("alpha", 28.1, out)),
			evidence: []string{`from 20\.000s to 28\.100s .* until 28\.000s to notice`},
		},
		{
			name: "cut off, it must notice",
			history: run(seen("alpha", 10, 0.1, "t", "1"), noReads("alpha", 20, 45), seen("alpha", 21, 25, "t", "2"),
				health("alpha", 1, up)),
			evidence: []string{
				`it had until 31\.200s to notice \(10\.2s allowed: cut off, since ` +
					`the control client's reads failed or took longer than the request timeout\)`,
			},
		},
		{
			name: "cut off, it notices",
			history: run(seen("alpha", 10, 0.1, "t", "1"), noReads("alpha", 20, 45), seen("alpha", 21, 25, "t", "2"),
				health("alpha", 1, up),
				health("alpha", 31.2, out)),
			want: record.Passed,
		},
		{name: "another cluster's claim", history: run(stale, health("beta", 1, up)), want: record.Passed},
		{
			name:    "of a tenure before",
			history: run(stale, tenures("alpha", 0, 5, 8, never), health("alpha", 1, up), show("alpha", 8, "t", "1")), want: record.Passed,
		},
		{
			name:    "never healthy",
			history: run(seen("alpha", 10, 0.1, "t", "1"), health("alpha", 1, out)),
			evidence: []string{`^alpha: from 6\.200s to the end at 50\.000s the view claimed to be out of date, although it was fresh ` +
				`and nothing was wrong; at 50\.000s`},
		},
		{name: "never healthy, and really stale", history: run(commit("alpha", 7, "t", "1"), health("alpha", 1, out)), want: record.Passed},
		{
			name:     "it was stale before it was calm",
			history:  run(hang("alpha", 10, 20), seen("alpha", 11, 12, "t", "1"), health("alpha", 1, out)),
			evidence: []string{`from 28\.000s to the end at 50\.000s`},
		},
		{
			name:     "never healthy again after a recovery",
			history:  run(hang("alpha", 10, 20), seen("alpha", 11, 1, "t", "1"), health("alpha", 1, up), health("alpha", 11, out)),
			evidence: []string{`from 28\.000s to the end at 50\.000s`},
		},
		{
			name: "healthy again in time",
			history: run(hang("alpha", 10, 20), seen("alpha", 11, 1, "t", "1"), health("alpha", 1, up), health("alpha", 11, out),
				health("alpha", 36, up)), want: record.Passed,
		},
		{name: "no time to become healthy", history: run(health("alpha", 1, out), tenures("alpha", 0, 14.2)), want: record.Passed},
		{
			name: "it had a moment more than a failover takes", history: run(health("alpha", 1, out), tenures("alpha", 0, 14.201)),
			evidence: []string{`from 6\.200s to 14\.201s`},
		},
		{
			name: "a view that cannot be read",
			history: run(stale, health("alpha", 1, up), badCall("alpha", 20, "View panicked"),
				func(r *record.Record) { r.Answers[0].Unseen = true }),
			evidence: []string{`View panicked`},
		},
	})
}
