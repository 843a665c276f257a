package check

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// lockRun returns a run in which the prefix /locks/l/ is declared as a lock, and the manager is closed at 100 s instead of 50 s.
func lockRun(events ...event) *record.Record {
	return run(append([]event{func(r *record.Record) {
		r.LockPrefixes = []string{"/locks/l/"}
		r.ManagerClose, r.ManagerClosed, r.End = at(100), at(100.1), at(101)
	}}, events...)...)
}

// hangManagerDisk adds a fault in which the first manager's own disk hangs.
func hangManagerDisk(from, to float64) event {
	return func(r *record.Record) {
		r.Faults = append(r.Faults, record.Fault{
			Text: "HangManagerDisk(1)", Scope: record.Scope{Manager: 1}, From: at(from), To: at(to),
			Bound: record.FailoverBound{Lasting: at(1000)},
		})
	}
}

// renewed gives the first manager a lease that it last renewed at the given time.
func renewed(lease int64, when float64) event {
	return func(r *record.Record) {
		r.Leases = append(r.Leases, record.Lease{Cluster: "alpha", ID: lease, Manager: 1, Renewed: at(when)})
	}
}

// job makes the manager take a lock and release it without a fault or an error. The check concludes that this manager takes locks for short
// jobs, rather than to stay the leader.
var job = all(held("beta", 3, 10, 20), owns("beta", 3, 10, 20))

// In most rows, the owner loses the lock after a fault whose failover window ends at 23 s. A takeover may take 20.5 s from then on, so the
// lock needs a new owner by 43.5 s.
func TestWantedLockNeedsNewOwner(t *testing.T) {
	require.Equal(t, at(20.5), lockRun().Bounds().Takeover())
	lost := all(held("alpha", 1, 10, 23), owns("alpha", 1, 10, 22), blackhole("alpha", 15, 19))
	again := func(when float64) event { return all(held("alpha", 2, when, never), owns("alpha", 2, when, never)) }
	closed := all(held("alpha", 1, 10, 30), owns("alpha", 1, 10, 30), func(r *record.Record) {
		r.ManagerClose, r.ManagerClosed = at(30), at(30.1)
	})
	duringFault := all(blackhole("alpha", 5, 90), held("alpha", 1, 10, 50), owns("alpha", 1, 10, 50))
	lives := func(r *record.Record) { r.ManagerClose, r.ManagerClosed = at(100), at(100.1) }
	checkHistories(t, OneOwner{}, []verdictCase{
		{
			name:    "passes if the lost lock is claimed again exactly at the deadline",
			history: lockRun(lost, again(43.5)), want: record.Passed,
		},
		{
			name: "fails if the lost lock is claimed again 100 ms after the deadline", history: lockRun(lost, again(43.6)),
			want: record.Failed,
			evidence: []string{`^alpha: no client owned lock l for 21\.6s, from 22\.000s to 43\.600s \(allowed until 43\.500s: .*\); ` +
				`manager 1 could have taken over: at 43\.500s alpha/m1 led`},
		},
		{
			name:     "fails and names the second manager if only that one could have taken over",
			history:  lockRun(lost, tenures("alpha", 1, 30), manager2(watch("alpha", "/locks/", 5, 90, 95))),
			want:     record.Failed,
			evidence: []string{`; manager 2 could have taken over: at 43\.500s alpha/m1 led, the watch was on alpha/m2`},
		},
		{
			name:    "fails if the lost lock is never claimed again",
			history: lockRun(lost), want: record.Failed, evidence: []string{`no client owned lock l`},
		},
		{
			name:    "passes if another manager claims the lost lock in time",
			history: lockRun(lost, held("alpha", 2, 30, never), manager2(lives, owns("alpha", 2, 30, never))),
			want:    record.Passed,
		},
		{
			name:    "passes without a new owner if an outage begins before the deadline",
			history: lockRun(lost, noReads("alpha", 40, never)), want: record.Passed,
		},
		{
			name:    "passes without a new owner while the only manager's own disk hangs",
			history: lockRun(held("alpha", 1, 10, never), owns("alpha", 1, 10, 22), hangManagerDisk(20, 99)),
			want:    record.Passed,
		},
		{
			name: "fails if the owner's disk hangs and the other manager does not take over",
			history: lockRun(held("alpha", 1, 10, never), owns("alpha", 1, 10, 22), hangManagerDisk(20, 99),
				manager2(watch("alpha", "/locks/", 5, 90, 95))),
			want:     record.Failed,
			evidence: []string{`no client owned lock l for 28s, from 22\.000s .*; manager 2 could have taken over`},
		},
		{name: "passes if the owner is closed and there is no other manager", history: lockRun(closed), want: record.Passed},
		{
			name:    "passes if the owner is closed and another manager takes over in time",
			history: lockRun(closed, manager2(lives, owns("alpha", 2, 50.5, never)), held("alpha", 2, 50, never)), want: record.Passed,
		},
		{
			name:     "fails if the owner is closed and a waiter whose key is gone never takes over",
			history:  lockRun(closed, held("alpha", 2, 10, 20), manager2(lives)),
			want:     record.Failed,
			evidence: []string{`no client owned lock l for 1m10s, from 30\.000s .*; manager 2 could have taken over: at 50\.500s`},
		},
		{
			name:    "fails if the owner does not claim the lock again after its cluster is removed and added back",
			history: lockRun(tenures("alpha", 0, 30, 40, never), held("alpha", 1, 10, 30), owns("alpha", 1, 10, 30)),
			want:    record.Failed, evidence: []string{`no client owned lock l`},
		},
		{
			name:    "passes if the owner releases the lock without a fault and no one waits",
			history: lockRun(held("alpha", 1, 10, 25), owns("alpha", 1, 10, 24)), want: record.Passed,
		},
		{
			name:    "fails if the lock was released without a fault and a later waiter never claims it",
			history: lockRun(held("alpha", 1, 10, 25), owns("alpha", 1, 10, 24), held("alpha", 2, 50, never)),
			want:    record.Failed, evidence: []string{`no client owned lock l for 50s, from 50\.000s`},
		},
		{
			name:    "passes if a later waiter gives up before the takeover is overdue",
			history: lockRun(held("alpha", 1, 10, 25), owns("alpha", 1, 10, 24), held("alpha", 2, 50, 70)), want: record.Passed,
		},
		{
			name: "fails if a leader releases the lock during a fault and never claims it again", history: lockRun(duringFault),
			want: record.Failed, evidence: []string{`no client owned lock l for 50s, from 50\.000s`},
		},
		{
			name:    "passes if a manager that locks for short jobs releases the lock during a fault",
			history: lockRun(duringFault, job), want: record.Passed,
		},
		{
			name:    "passes without a new owner if the lease's TTL is unknown",
			history: lockRun(lost, func(r *record.Record) { r.Timing.LeaseTTL = 0 }), want: record.Passed,
		},
	})
}

// The lease's TTL is 6 s. A lease counts as fresh for half of its TTL, so for 3 s after each renewal.
func TestReleaseWithFreshLeaseFails(t *testing.T) {
	gaveUp := all(blackhole("alpha", 20, 60), held("alpha", 1, 10, 40), owns("alpha", 1, 10, 40))
	again := all(held("alpha", 2, 42, never), owns("alpha", 2, 42, never))
	beforeFault := all(blackhole("alpha", 40, 60), held("alpha", 1, 10, 40), owns("alpha", 1, 10, 39.95), renewed(1, 39.5),
		otherError("alpha", 40), again)
	replaced := func(r *record.Record) { r.TargetChanges = []record.TargetChange{{Cluster: "alpha", At: at(40)}} }
	eachSecond := func(r *record.Record) {
		for s := int64(1); s < 100; s++ {
			from, to := float64(s), float64(s)+0.9
			all(held("alpha", s, from, to), owns("alpha", s, from, to), renewed(s, from))(r)
		}
	}
	failing := func(r *record.Record) {
		for _, o := range r.Owned {
			otherError("alpha", o.To.Seconds())(r)
		}
	}
	checkHistories(t, OneOwner{}, []verdictCase{
		{
			name: "fails if the owner gives up the lock 3 s after a renewal", history: lockRun(gaveUp, renewed(1, 37), again),
			want: record.Failed,
			evidence: []string{`^alpha: manager 1 gave up lock l at 40\.000s, although its lease was fresh: renewed at 37\.000s ` +
				`\(key /locks/l/b, lease 1\); at 40\.000s alpha/m1 led, Blackhole`},
		},
		{
			name:     "fails if the owner gives up the lock 3 s after its lease was granted",
			history:  lockRun(gaveUp, renewed(1, 37), again, func(r *record.Record) { r.Leases[len(r.Leases)-1].At = at(37) }),
			want:     record.Failed,
			evidence: []string{`gave up lock l at 40\.000s, although its lease had only been granted at 37\.000s \(key`},
		},
		{
			name:    "passes if the last renewal was more than 3 s before the release",
			history: lockRun(gaveUp, renewed(1, 36.999), again), want: record.Passed,
		},
		{
			name:    "passes if the owner gives up during a fault within one request timeout of a renewal",
			history: lockRun(gaveUp, renewed(1, 39), again), want: record.Passed,
		},
		{
			name:    "passes in real time if the claim was last seen 50 ms before a fault",
			history: lockRun(beforeFault, realTime), want: record.Passed,
		},
		{
			name:    "fails in virtual time if the claim ends 50 ms before a fault",
			history: lockRun(beforeFault), want: record.Failed, evidence: []string{`gave up lock l at 39\.950s`},
		},
		{
			name:    "fails for the early release only, if the next claim ends at the manager's shutdown",
			history: lockRun(gaveUp, renewed(1, 37), held("alpha", 2, 42, never), owns("alpha", 2, 42, 99.9)),
			want:    record.Failed, evidence: []string{`gave up lock l at 40\.000s`},
		},
		{name: "passes for a manager that locks for short jobs", history: lockRun(gaveUp, renewed(1, 37), again, job), want: record.Passed},
		{
			name:    "passes if the manager's own disk hangs",
			history: lockRun(gaveUp, renewed(1, 37), again, hangManagerDisk(35, 41)), want: record.Passed,
		},
		{
			name:    "passes if the manager got new endpoints at the time of the release",
			history: lockRun(gaveUp, renewed(1, 37), again, replaced), want: record.Passed,
		},
		{
			name:    "passes if a fault revoked the owner's key",
			history: lockRun(gaveUp, renewed(1, 37), again, revoked("alpha", 40, key(1))), want: record.Passed,
		},
		{
			name:    "fails if the owner gives up the lock every second with an error and without a fault",
			history: lockRun(eachSecond, failing),
			want:    record.Failed,
			evidence: []string{`^alpha: manager 1 gave up lock l at 1\.900s, although its lease was fresh: renewed at 1\.000s .*; ` +
				`its error at 1\.900s: no answer; `},
		},
		{
			name:    "passes if the owner releases the lock every second without an error, as after a job",
			history: lockRun(eachSecond), want: record.Passed,
		},
	})
}

func TestFindingsAreSortedByDuration(t *testing.T) {
	refused := func(r *record.Record) {
		r.ManagerClose, r.ManagerClosed = at(100), at(100.1)
		r.Errors = []record.ViewError{{
			At: at(12), Cluster: "alpha",
			Text: "own lock l: etcdserver: mvcc: required revision has been compacted",
		}}
	}
	var got []string
	for _, v := range Judge(lockRun(held("alpha", 1, 10, 20), owns("alpha", 1, 10, 20.5), held("alpha", 2, 11, never), manager2(refused))) {
		if v.Check == (OneOwner{}).Name() {
			got = append(got, v.Finding+": "+v.Evidence)
		}
	}
	require.Len(t, got, 2)
	require.Regexp(t, `^without an owner: alpha: no client owned lock l for 1m19\.5s, from 20\.500s to the end at 100\.000s `+
		`\(allowed until 41\.000s: .*\)`+
		`\nmanager 2's error at 12\.000s: own lock l: etcdserver: mvcc: required revision has been compacted\n`, got[0])
	require.Regexp(t, `^claimed wrongly: alpha: manager 1 claimed lock l for 500ms without its key, from 20\.000s to 20\.500s\n`, got[1])
}

// The lock loses its owner at 22 s, and a takeover may take 20.5 s.
func TestExcusedVacancyIsNotTested(t *testing.T) {
	lost := all(held("alpha", 1, 10, 23), owns("alpha", 1, 10, 22))
	again := func(when float64) event { return all(held("alpha", 2, when, never), owns("alpha", 2, when, never)) }
	for name, c := range map[string]struct {
		history *record.Record
		want    string
	}{
		"an outage until the end gives a note": {
			lockRun(lost, noReads("alpha", 20, never)),
			"whether it takes over within 20.5s: no client owned lock l for 1m18s from 22.000s on",
		},
		"a new owner after a long outage gives a note": {lockRun(lost, noReads("alpha", 20, 60), again(61)), "for 39s from 22.000s on"},
		"a rival that waits in vain after the owner has closed gets the note": {
			lockRun(lost, tenures("alpha", 1, 22), manager2(noReads("alpha", 20, never))), "manager 2: whether it takes over",
		},
		"a new owner within the limit gives no note": {lockRun(lost, noReads("alpha", 20, 30), again(42)), ""},
		"a vacancy that fails gives no note":         {lockRun(lost, noReads("alpha", 20, 30)), ""},
	} {
		t.Run(name, func(t *testing.T) {
			untested := slices.DeleteFunc(Judge(c.history), func(v record.Verdict) bool {
				return v.Rule != rule.Untested || v.Check != OneOwner{}.Name()
			})
			if c.want == "" {
				require.Empty(t, untested)
				return
			}
			require.Len(t, untested, 1)
			require.Contains(t, untested[0].Evidence, c.want)
		})
	}
}
