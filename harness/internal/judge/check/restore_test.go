package check

import (
	"testing"

	"github.com/stormwatch/stormwatch/harness/record"
)

// restored restores alpha from a backup with the given revision. Every entry that was written so far gets the value that it has in backup,
// or is deleted if backup lacks it.
func restored(when float64, revision int64, backup map[string]string) event {
	return func(r *record.Record) {
		rec := record.Restore{Cluster: "alpha", At: at(when), Revision: revision}
		r.Restores = append(r.Restores, rec)
		names := map[string]bool{}
		for _, c := range r.Commits {
			names[c.Subject.Name] = true
		}
		for name := range names {
			r.Commits = append(r.Commits, record.Commit{
				Begun: at(when), At: at(when), Cluster: "alpha", Subject: subject(name), Value: backup[name], Revision: revision,
				History: len(r.Restores), Restored: true,
			})
		}
	}
}

// commitAfterRestore commits an update at the given revision. A restore lowers etcd's revision, so an earlier commit may have the same one.
func commitAfterRestore(when float64, name, value string, revision int64) event {
	return func(r *record.Record) {
		r.Commits = append(r.Commits, record.Commit{
			Begun: at(when), At: at(when), Cluster: "alpha", Subject: subject(name), Value: value, Revision: revision,
			History: len(r.Restores),
		})
	}
}

// commitsThenRestore commits t and b at revisions 1 and 2, and again at revisions 3 and 4. At 20 s, it restores a backup of revision 2.
func commitsThenRestore() event {
	return all(
		commit("alpha", 10, "t", "9"), commit("alpha", 11, "b", "x"), showAt("alpha", 10, "t", "9", 1), showAt("alpha", 11, "b", "x", 2),
		commit("alpha", 12, "t", "10"), commit("alpha", 13, "b", "y"), showAt("alpha", 12, "t", "10", 3), showAt("alpha", 13, "b", "y", 4),
		restored(20, 2, map[string]string{"t": "9", "b": "x"}), fault("alpha", "Restore", 20, 20, record.FailoverBound{Recovery: at(5)}),
	)
}

// showBackup makes the view show the contents of the backup that commitsThenRestore restores.
func showBackup(when float64) event {
	return func(r *record.Record) {
		r.Views = append(r.Views, record.View{At: at(when), Cluster: "alpha", Revision: 2, Changes: []record.Change{
			{Subject: subject("b"), Value: "x"}, {Subject: subject("t"), Value: "9"},
		}})
	}
}

func TestNoWayBackAcrossARestore(t *testing.T) {
	follows := all(commitsThenRestore(), showBackup(24), commitAfterRestore(25, "t", "11", 3), showAt("alpha", 25, "t", "11", 3))
	checkHistories(t, NoWayBack{}, []verdictCase{
		{name: "passes if the view goes back once after a restore", history: run(follows), want: record.Passed},
		{
			name:    "fails if the view goes back twice after one restore",
			history: run(follows, showAt("alpha", 26, "b", "x", 2)), want: record.Failed, evidence: []string{
				`in the view the revision went back from 3 to 2 at 26\.000s`,
			},
		},
		{
			name:    "fails if the view goes back before the restore",
			history: run(commitsThenRestore(), showAt("alpha", 19, "t", "9", 2)), want: record.Failed, evidence: []string{
				`in the view the revision went back from 4 to 2 at 19\.000s`, `this is the first of 2 violations`,
			},
		},
		{
			name:    "fails if the view returns to a value that the restore undid",
			history: run(follows, showAt("alpha", 26, "b", "y", 4)), want: record.Failed, evidence: []string{
				`in the view backend b went back from x to y, an older value, at 26\.000s`,
			},
		},
		{name: "passes if the view goes back twice after two restores", want: record.Passed, history: run(
			follows, restored(30, 2, map[string]string{"t": "9", "b": "x"}), showAt("alpha", 31, "t", "9", 2),
		)},
	})
}

func TestNothingLostAcrossARestore(t *testing.T) {
	checkHistories(t, NothingLost{}, []verdictCase{
		{name: "passes if the view shows the backup's contents after the restore", want: record.Passed, history: run(
			commitsThenRestore(), showBackup(24), commitAfterRestore(25, "t", "11", 3), showAt("alpha", 25, "t", "11", 3),
		)},
		{name: "passes if the view still shows the old contents for a while after the restore", want: record.Passed, history: run(
			commitsThenRestore(), showAt("alpha", 21, "t", "10", 4), showBackup(24),
		)},
		{
			name:    "fails if a view at the backup's revision keeps a value that the restore undid",
			history: run(commitsThenRestore(), showAt("alpha", 24, "t", "9", 2)),
			want:    record.Failed,
			evidence: []string{
				`^alpha: etcd had backend b = x \(revision 2, committed at 20\.000s\), ` +
					`but at 24\.000s the view claimed revision 2 and showed backend b = y;`,
			},
		},
		{
			name: "fails if the view claims a reused revision but lacks the commit that reused it",
			history: run(
				commitsThenRestore(), showBackup(24), commitAfterRestore(25, "t", "11", 3), showAt("alpha", 26, "b", "x", 3),
			),
			want:     record.Failed,
			evidence: []string{`etcd had checkpoint t = 11 .* 26\.000s the view claimed revision 3 and showed checkpoint t = 9;`},
		},
		{name: "passes if a key that the backup lacks vanishes from the view", want: record.Passed, history: run(
			seen("alpha", 10, 0.1, "b", "x"), restored(20, 1, nil), show("alpha", 24, "b", ""),
		)},
	})
}

// A manager may reconnect only after the restored cluster has passed the last revision that the manager saw. The revision of its view then
// never decreases.
func TestRestoreWithoutRevisionDrop(t *testing.T) {
	since := all(commitsThenRestore(), commitAfterRestore(21, "b", "z", 5), commitAfterRestore(22, "t", "11", 6))
	reads := func(r *record.Record) {
		r.Views = append(r.Views, record.View{At: at(30), Cluster: "alpha", Revision: 6, Changes: []record.Change{
			{Subject: subject("b"), Value: "z"}, {Subject: subject("t"), Value: "11"},
		}})
	}
	checkHistories(t, NothingLost{}, []verdictCase{
		{name: "passes if the view shows everything that was written since the restore", want: record.Passed, history: run(since, reads)},
		{
			name:    "fails if the view keeps a value that the restore undid",
			history: run(since, showAt("alpha", 30, "b", "z", 5)), want: record.Failed, evidence: []string{
				`etcd had checkpoint t = 9 .* 30\.000s the view claimed revision 5 and showed checkpoint t = 10;`,
			},
		},
		{
			name: "passes if the view mixes old and new values only while the manager may still be recovering", want: record.Passed,
			history: run(since, showAt("alpha", 24, "b", "z", 5), reads),
		},
	})
}

// A cluster may be restored again before the manager has followed the first restore with all its watches.
func TestViewFollowsRestoresOneByOne(t *testing.T) {
	first := all(
		commitsThenRestore(), commitAfterRestore(21, "t", "11", 3),
		restored(22, 2, map[string]string{"t": "9", "b": "x"}), fault("alpha", "Restore", 22, 22, record.FailoverBound{Recovery: at(5)}),
		func(r *record.Record) {
			r.Views = append(r.Views, record.View{At: at(23), Cluster: "alpha", Revision: 3, Changes: []record.Change{
				{Subject: subject("b"), Value: "x"}, {Subject: subject("t"), Value: "11"},
			}})
		},
	)
	follows := verdictCase{
		name: "passes if the view follows the first restore and then the second",
		want: record.Passed, history: run(first, showAt("alpha", 24, "t", "9", 2)),
	}
	checkHistories(t, NoWayBack{}, []verdictCase{follows})
	checkHistories(t, NothingLost{}, []verdictCase{follows, {
		name: "fails if the view follows only the first of two restores", history: run(first, showAt("alpha", 30, "b", "x", 3)),
		want:     record.Failed,
		evidence: []string{`etcd had checkpoint t = 9 .* 30\.000s the view claimed revision 3 and showed checkpoint t = 11;`},
	}})
}

func TestFreshnessAcrossARestore(t *testing.T) {
	checkHistories(t, Freshness{}, []verdictCase{
		{name: "passes if the view never shows an update that the restore undid", want: record.Passed, history: run(
			steady("alpha", 1, 9, 0.1), commit("alpha", 20, "b", "x"), restored(20.1, 9, map[string]string{"t": "9"}),
		)},
		{
			name:    "fails if the view never returns to the value in the backup",
			history: run(steady("alpha", 1, 15, 0.1), restored(20, 9, map[string]string{"t": "9"})),
			want:    record.Failed,
			evidence: []string{
				`it lacked checkpoint t = 9 \(revision 9, committed at 20\.000s\)`,
			},
		},
	})
}

func TestIdleTimeoutAllowedAfterRestore(t *testing.T) {
	ahead := func(opened float64) event {
		return func(r *record.Record) {
			r.Watches = append(r.Watches, record.Watch{
				ID: 1, Cluster: "alpha", Member: "m2", Key: "/k", Opened: at(opened), Closed: -1, Last: at(opened), Ahead: true,
			})
			r.Errors = append(r.Errors, record.ViewError{At: at(opened + 10.1), Cluster: "alpha", Idle: timing().IdleTimeout})
		}
	}
	checkHistories(t, IdleTimeout{}, []verdictCase{
		{
			name: "passes if a watch at a future revision times out after the restore",
			want: record.Passed, history: run(restored(20, 2, nil), ahead(21)),
		},
		{
			name:    "fails as a false alarm if a watch at a future revision times out before the restore",
			history: run(ahead(5), restored(20, 2, nil)), want: record.Failed, evidence: []string{`a false alarm`},
		},
	})
}
