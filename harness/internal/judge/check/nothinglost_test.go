package check

import (
	"testing"

	"github.com/stormwatch/stormwatch/harness/record"
)

// absent adds a view in which the manager reports that it does not manage the cluster. The view keeps its earlier entries, except for the
// given changes.
func absent(cluster string, when float64, changes ...record.Change) event {
	return func(r *record.Record) {
		r.Views = append(r.Views, record.View{At: at(when), Cluster: cluster, Changes: changes, Absent: true})
	}
}

func gone(name string) record.Change { return record.Change{Subject: subject(name)} }

func TestUncommittedValueFails(t *testing.T) {
	checkHistories(t, NothingLost{}, []verdictCase{
		{
			name:    "is skipped if the manager never showed a view",
			history: run(), want: record.Skipped, evidence: []string{`^no view was shown$`},
		},
		{
			name:     "passes if the view shows only committed values",
			history:  run(steady("alpha", 1, 40, 0.1), seen("beta", 3, 0.1, "u", "7"), seen("beta", 4, 0.1, "u", "")),
			want:     record.Passed,
			evidence: []string{`^42 views as committed; atomicity not checked: the manager reports no revision$`},
		},
		{
			name:     "fails if the view shows a value that was never committed",
			history:  run(seen("alpha", 10, 0.1, "t", "1"), show("alpha", 12, "t", "5"), show("alpha", 13, "t", "1")),
			want:     record.Failed,
			evidence: []string{`^alpha: etcd never had checkpoint t = 5, but the view showed it at 12\.000s; at 12\.000s alpha/m1 led`},
		},
		{
			name:    "fails if the value was committed only in another cluster",
			history: run(seen("beta", 10, 0.1, "t", "1"), show("alpha", 12, "t", "1")),
			want:    record.Failed, evidence: []string{`^alpha: etcd never had checkpoint t = 1, but the view showed it at 12\.000s`},
		},
		{
			name:     "fails and reports the first of two uncommitted values",
			history:  run(show("alpha", 13, "t", "6"), show("beta", 12, "t", "5")),
			want:     record.Failed,
			evidence: []string{`^beta: etcd never had checkpoint t = 5, .*; this is the first of 2 violations$`},
		},
		{
			name:    "passes if the view shows a value before its writer got the response",
			history: run(commit("alpha", 10, "t", "1"), begunAt(9), show("alpha", 9.001, "t", "1")),
			want:    record.Passed,
		},
		{
			name:     "fails if the view shows a value before its writer sent the request",
			history:  run(commit("alpha", 10, "t", "1"), begunAt(9), show("alpha", 8.999, "t", "1")),
			want:     record.Failed,
			evidence: []string{`^alpha: etcd did not have checkpoint t = 1 yet, but the view showed it at 8\.999s, before its writer`},
		},
		{
			name: "passes if the view goes back to an older committed value",
			history: run(seen("alpha", 10, 0.1, "b", "1"), seen("alpha", 11, 0.1, "b", "2"), show("alpha", 12, "b", "1"),
				show("alpha", 13, "b", "2")),
			want: record.Passed,
		},
		{
			name:    "ignores a value that the view shows after Close was called",
			history: run(seen("alpha", 10, 0.1, "t", "1"), show("alpha", 50, "t", "7")),
			want:    record.Passed,
		},
		{
			name:    "fails for an uncommitted value in a tenure that has since ended",
			history: run(show("alpha", 10, "t", "1"), tenures("alpha", 0, 20, 30, never)),
			want:    record.Failed, evidence: []string{`etcd never had`},
		},
	})
}

func TestVanishedSubjectFails(t *testing.T) {
	checkHistories(t, NothingLost{}, []verdictCase{
		{
			name: "fails if the view is empty for 100 ms",
			history: run(seen("alpha", 10, 0.1, "t", "1"), seen("alpha", 11, 0.1, "b", "up"), func(r *record.Record) {
				r.Views = append(r.Views, record.View{At: at(20), Cluster: "alpha", Changes: []record.Change{gone("b"), gone("t")}})
			}, show("alpha", 20.1, "t", "1"), show("alpha", 20.1, "b", "up")),
			want: record.Failed,
			evidence: []string{`^alpha: etcd had not deleted backend b = up, but it vanished from the view at 20\.000s, ` +
				`with 1 more fact; also gone: checkpoint t = 1; at 20\.000s [^;]*$`},
		},
		{
			name:    "passes if the entry vanishes after etcd deleted it",
			history: run(seen("alpha", 10, 0.1, "b", "up"), seen("alpha", 20, 0.1, "b", "")),
			want:    record.Passed,
		},
		{
			name:    "passes if the entry vanishes before its deletion is confirmed to the writer",
			history: run(seen("alpha", 10, 0.1, "b", "up"), commit("alpha", 20, "b", ""), begunAt(19), show("alpha", 19.1, "b", "")),
			want:    record.Passed,
		},
		{
			name:    "fails if the entry vanishes before its deletion was requested",
			history: run(seen("alpha", 10, 0.1, "b", "up"), commit("alpha", 20, "b", ""), begunAt(19), show("alpha", 18.9, "b", "")),
			want:    record.Failed, evidence: []string{`backend b = up, but it vanished from the view at 18\.900s`},
		},
		{
			name: "fails if the entry vanishes after it was deleted and created again",
			history: run(seen("alpha", 10, 0.1, "b", "1"), seen("alpha", 11, 0.1, "b", ""), seen("alpha", 12, 0.1, "b", "2"),
				show("alpha", 20, "b", ""), show("alpha", 20.1, "b", "2")),
			want: record.Failed, evidence: []string{`backend b = 2, but it vanished from the view at 20\.000s`},
		},
		{
			name:    "passes if the entry is missing at the start of a new tenure",
			history: run(seen("alpha", 10, 0.1, "b", "1"), tenures("alpha", 0, 20, 30, never), show("alpha", 31, "b", "1")),
			want:    record.Passed,
		},
		{
			name:    "fails if the manager reports for a moment that it does not manage the cluster",
			history: run(seen("alpha", 10, 0.1, "t", "1"), absent("alpha", 20, gone("t")), show("alpha", 20.1, "t", "1")),
			want:    record.Failed,
			evidence: []string{`^alpha: at 20\.000s the manager said that it does not manage the cluster that it ` +
				`was given; at 20\.000s [^;]*$`},
		},
		{
			name:    "fails if the manager reports that it does not manage the cluster but keeps its entries",
			history: run(seen("alpha", 10, 0.1, "t", "1"), absent("alpha", 20)),
			want:    record.Failed, evidence: []string{`the manager said that it does not manage the cluster`},
		},
		{
			name:    "passes if the manager reports that it does not manage a cluster that was removed",
			history: run(seen("alpha", 10, 0.1, "t", "1"), absent("alpha", 20, gone("t")), tenures("alpha", 0, 20)),
			want:    record.Passed,
		},
	})
}

func TestViewMustMatchItsRevision(t *testing.T) {
	// In these histories, the first commit has revision 1, the second has revision 2, and so on.
	checkHistories(t, NothingLost{}, []verdictCase{
		{
			name: "passes if the view has every commit up to the revision that it claims",
			history: run(commit("alpha", 10, "t", "1"), commit("alpha", 11, "u", "1"), showAt("alpha", 11.05, "u", "1", 0),
				showAt("alpha", 11.1, "t", "1", 2)),
			want: record.Passed,
		},
		{
			name: "fails if the view lacks a commit below the revision that it claims",
			history: run(commit("alpha", 10, "t", "1"), commit("alpha", 11, "u", "1"), showAt("alpha", 11.1, "u", "1", 2),
				showAt("alpha", 11.15, "t", "1", 2)),
			want: record.Failed,
			evidence: []string{
				`^alpha: etcd had checkpoint t = 1 \(revision 1, committed at 10\.000s\), but at 11\.100s the view ` +
					`claimed revision 2 and showed no checkpoint t; at 11\.100s`,
			},
		},
		{
			name: "passes if a fault made the member withhold the missing commit",
			history: run(fault("alpha", "WithholdEvents", 9, 20, record.FailoverBound{}), withEffect(record.Withheld, "m2"),
				commit("alpha", 10, "t", "1"), commit("alpha", 11, "u", "1"), showAt("alpha", 11.1, "u", "1", 2),
				showAt("alpha", 11.15, "t", "1", 2)),
			want: record.Passed,
		},
		{
			name: "fails if the view claims revision 2 but shows the value of revision 1",
			history: run(commit("alpha", 10, "b", "1"), commit("alpha", 11, "b", "2"), showAt("alpha", 11.1, "b", "1", 2),
				showAt("alpha", 11.15, "b", "2", 2)),
			want:     record.Failed,
			evidence: []string{`etcd had backend b = 2 \(revision 2.* claimed revision 2 and showed backend b = 1;`},
		},
		{
			name:    "passes if the view shows a newer value than the revision that it claims",
			history: run(commit("alpha", 10, "b", "1"), commit("alpha", 11, "b", "2"), showAt("alpha", 11.1, "b", "2", 1)),
			want:    record.Passed,
		},
		{
			name: "fails if the view shows an entry that was deleted before the revision that it claims",
			history: run(commit("alpha", 10, "b", "1"), show("alpha", 10.1, "b", "1"), commit("alpha", 11, "b", ""),
				seen("alpha", 11.5, 0, "t", "1"), showAt("alpha", 11.6, "t", "1", 3), show("alpha", 11.7, "b", "")),
			want:     record.Failed,
			evidence: []string{`etcd had deleted backend b \(revision 2.* claimed revision 3 and showed backend b = 1;`},
		},
		{
			name: "passes if the view still shows a key whose expiry has no known revision",
			history: run(commit("alpha", 10, "b", "1"), commit("alpha", 11, "b", ""), func(r *record.Record) { r.Commits[1].Revision = 0 },
				showAt("alpha", 11.05, "b", "1", 7), show("alpha", 11.1, "b", "")),
			want: record.Passed,
		},
		{
			name:     "passes if a view that reports no revision shows commits out of order",
			history:  run(commit("alpha", 10, "t", "1"), seen("alpha", 11, 0.1, "u", "1"), show("alpha", 11.15, "t", "1")),
			want:     record.Passed,
			evidence: []string{`2 views`},
		},
		{
			name: "fails if the view reports a timestamp as its revision",
			history: run(commit("alpha", 10, "t", "1"), commit("alpha", 11, "t", "2"), commit("alpha", 12, "t", "3"),
				showAt("alpha", 10.1, "t", "1", 10100), showAt("alpha", 11.1, "t", "2", 11100), showAt("alpha", 12.1, "t", "3", 12100)),
			want: record.Failed,
			evidence: []string{
				`^alpha: etcd had not reached revision 3 yet, but at 10\.100s the view claimed revision 10100;`,
				`this is the first of 2 violations$`,
			},
		},
		{
			name:    "passes if the view claims a revision at the instant of its commit",
			history: run(commit("alpha", 10, "t", "1"), showAt("alpha", 10, "t", "1", 1)),
			want:    record.Passed,
		},
		{
			name:    "passes if the view lacks an entry that is committed at a later revision",
			history: run(commit("alpha", 10, "t", "1"), showAt("alpha", 10.1, "t", "1", 1), seen("alpha", 11, 0.1, "u", "1")),
			want:    record.Passed,
		},
		{
			name: "passes if the view lacks only a commit of another cluster",
			history: run(commit("beta", 10, "t", "1"), show("beta", 10.1, "t", "1"), seen("alpha", 11, 0.1, "u", "1"),
				showAt("alpha", 11.2, "u", "1", 2)),
			want: record.Passed,
		},
	})
}

// inOneTxn merges the two most recently added commits into one transaction.
func inOneTxn(r *record.Record) {
	n := len(r.Commits)
	r.Commits[n-2].At, r.Commits[n-2].Begun, r.Commits[n-2].Revision = r.Commits[n-1].At, r.Commits[n-1].Begun, r.Commits[n-1].Revision
}

func TestTransactionMustAppearAtomically(t *testing.T) {
	// The entries b1 and b2 exist from the start. At 10 s, a transaction with revision 4 updates b1 and deletes b2.
	swap := all(seen("alpha", 1, 0.1, "b1", "1"), seen("alpha", 2, 0.1, "b2", "1"), commit("alpha", 10, "b1", "2"),
		commit("alpha", 10, "b2", ""), inOneTxn)
	both := func(when float64, revision int64) event {
		return func(r *record.Record) {
			r.Views = append(r.Views, record.View{
				At: at(when), Cluster: "alpha", Revision: revision,
				Changes: []record.Change{{Subject: subject("b1"), Value: "2"}, gone("b2")},
			})
		}
	}
	checkHistories(t, NothingLost{}, []verdictCase{
		{name: "passes if the view shows both changes at once", history: run(swap, both(10.1, 4)), want: record.Passed},
		{
			name:    "passes if the view shows both changes at once but claims an older revision",
			history: run(swap, both(10.1, 3)), want: record.Passed,
		},
		{
			name:    "fails if the view shows the update before the deletion",
			history: run(swap, showAt("alpha", 10.05, "b1", "2", 3), showAt("alpha", 10.1, "b2", "", 4)),
			want:    record.Failed,
			evidence: []string{
				`^alpha: etcd had deleted backend b2 \(revision 4, committed at 10\.000s\), but at 10\.050s the view showed ` +
					`backend b2 = 1, and already a part of that transaction: backend b1 = 2; at 10\.050s`,
			},
		},
		{
			name:     "fails if the view shows the deletion before the update",
			history:  run(swap, showAt("alpha", 10.05, "b2", "", 3), showAt("alpha", 10.1, "b1", "2", 4)),
			want:     record.Failed,
			evidence: []string{`etcd had backend b1 = 2 .* showed backend b1 = 1, .* transaction: backend b2 gone;`},
		},
		{
			name:     "reports only the uncommitted value if the view shows one for a key of the transaction",
			history:  run(commit("alpha", 10, "b1", "2"), commit("alpha", 10, "b2", "1"), inOneTxn, showAt("alpha", 10.05, "b1", "x", 1)),
			want:     record.Failed,
			evidence: []string{`^alpha: etcd never had backend b1 = x, but the view showed it at 10\.050s; at [^;]*$`},
		},
		{
			name:    "passes if a view that reports no revision shows the changes one by one",
			history: run(swap, show("alpha", 10.05, "b1", "2"), show("alpha", 10.1, "b2", "")),
			want:    record.Passed,
		},
		{
			name: "passes if entries of two kinds appear separately, since each kind may have its own watch",
			history: run(commit("alpha", 10, "b1", "2"), commit("alpha", 10, "t", "1"), inOneTxn,
				showAt("alpha", 10.05, "b1", "2", 1), showAt("alpha", 10.1, "t", "1", 2)),
			want: record.Passed,
		},
		{
			name: "passes if the view first shows a later update of one of the two entries",
			history: run(swap, commit("alpha", 10.05, "b2", "3"), showAt("alpha", 10.08, "b2", "3", 3),
				showAt("alpha", 10.1, "b1", "2", 5)),
			want: record.Passed,
		},
		{
			name: "passes if the changes of two separate transactions appear one by one",
			history: run(commit("alpha", 10, "b1", "2"), commit("alpha", 10, "b2", "1"), showAt("alpha", 10.05, "b1", "2", 1),
				showAt("alpha", 10.1, "b2", "1", 2)),
			want: record.Passed,
		},
	})
}

func TestFinalViewMustMatchLedger(t *testing.T) {
	// backFrom makes the view show a new value, and a second later return to the old value for good. Only the comparison at the end of the
	// run can catch that: the view does not count as stale, because it showed the new value once, and both values were committed.
	backFrom := func(when float64) event {
		return all(seen("alpha", 10, 0.1, "b", "1"), seen("alpha", when, 0.1, "b", "2"), show("alpha", when+1, "b", "1"))
	}
	back := backFrom(20)
	checkHistories(t, NothingLost{}, []verdictCase{
		{
			name:    "fails if the view ends with an older value than etcd has",
			history: run(back, watch("alpha", "/k", 0, 20, never)),
			want:    record.Failed,
			evidence: []string{
				`^alpha: etcd had backend b = 2 \(revision 2, committed at 20\.000s\), but the view ended with backend b = 1; ` +
					`at 50\.000s alpha/m1 led, the watch was on alpha/m2$`,
			},
		},
		{name: "passes with a wrong final view if the manager was never closed", history: run(back, neverClosed), want: record.Passed},
		{
			name:    "passes with a wrong final view if the cluster was removed before Close",
			history: run(back, tenures("alpha", 0, 45)), want: record.Passed,
		},
		{
			name:    "passes if the view shows the right value in a later tenure",
			history: run(back, tenures("alpha", 0, 22, 30, never), show("alpha", 31, "b", "2")),
			want:    record.Passed,
		},
		{
			name:    "passes if the lost update is exactly one failover bound old during a failover window",
			history: run(backFrom(42), hang("alpha", 40, 45)),
			want:    record.Passed,
		},
		{
			name:    "fails if the lost update is older than the failover bound during a failover window",
			history: run(backFrom(41.9), hang("alpha", 40, 45)), want: record.Failed, evidence: []string{`but the view ended`},
		},
		{
			name:    "passes with a wrong final view if the run ends in an outage",
			history: run(back, noReads("alpha", 30, never)), want: record.Passed,
		},
		{
			name: "fails with a wrong final view if only another cluster had a recent fault", history: run(back, hang("beta", 40, 45)),
			want: record.Failed, evidence: []string{`but the view ended`},
		},
		{
			name:    "passes and leaves the failure to the freshness check if the final view is also stale",
			history: run(back, commit("alpha", 47.9, "t", "1")), want: record.Passed,
		},
		{
			name: "passes if the lost update is exactly 2 s old at the end", history: run(backFrom(48)), want: record.Passed,
		},
		{
			name:    "fails if the lost update is 2.25 s old at the end",
			history: run(backFrom(47.75)), want: record.Failed, evidence: []string{`but the view ended`},
		},
		{
			name:    "fails for an old lost update although a recent update may still be on its way",
			history: run(back, commit("alpha", 48, "t", "2")),
			want:    record.Failed, evidence: []string{`but the view ended with backend b = 1`},
		},
		{
			name:    "fails if an entry with a single update ends with a value that was never committed",
			history: run(seen("alpha", 10, 0.1, "b", "1"), show("alpha", 20, "b", "x")),
			want:    record.Failed, evidence: []string{`^alpha: etcd never had backend b = x, but the view showed it at 20\.000s; `},
		},
		{
			name:    "passes if the manager gets the cluster back only at the moment of Close",
			history: run(back, tenures("alpha", 0, 22, 50, never)),
			want:    record.Passed,
		},
		{
			name:    "passes if the lost update is 2.25 s old while all members are 250 ms slow",
			history: run(slowDisk("alpha", 20, 51), backFrom(47.75)),
			want:    record.Passed,
		},
		{
			name:    "passes if the final view shows an update whose writer has not got the response yet",
			history: run(seen("alpha", 10, 0.1, "t", "1"), commit("alpha", 50.3, "t", "2"), begunAt(49.8), show("alpha", 49.9, "t", "2")),
			want:    record.Passed,
		},
	})
}
