package check

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// testLock is the lock that the managers compete for in these histories.
var testLock = record.Subject{Kind: "lock", Name: "l"}

// owns makes the manager claim to own testLock during a period. The claim names the given lease, and a key that is derived from the lease.
//
//go:noinline
func owns(cluster string, lease int64, from, to float64) event {
	return func(r *record.Record) {
		r.Owned = append(r.Owned, record.Ownership{
			Cluster: cluster, Lock: testLock, Key: key(lease), Lease: lease, From: at(from), To: at(to), Until: -1,
		})
	}
}

func key(lease int64) string { return "/locks/l/" + string(rune('a'+lease)) }

// claimUntil gives the most recently added claim a deadline, at which the claim expires by itself.
func claimUntil(seconds float64) event {
	return func(r *record.Record) { r.Owned[len(r.Owned)-1].Until = at(seconds) }
}

// otherLock makes the most recently added claim refer to a lock other than testLock.
func otherLock(r *record.Record) { r.Owned[len(r.Owned)-1].Lock.Name = "other" }

// underLease changes the lease that the most recently added claim names.
func underLease(lease int64) event {
	return func(r *record.Record) { r.Owned[len(r.Owned)-1].Lease = lease }
}

func underKey(key string) event {
	return func(r *record.Record) { r.Owned[len(r.Owned)-1].Key = key }
}

// ownsPrefix makes the manager claim testLock without naming its key or lease. The claim names only the prefix of the lock's keys.
func ownsPrefix(from, to float64) event {
	return all(owns("alpha", 0, from, to), underKey("/locks/l/"))
}

// held records that the lock key of the given lease existed in etcd during a period.
//
//go:noinline
func held(cluster string, lease int64, from, to float64) event {
	return func(r *record.Record) {
		r.Holdings = append(r.Holdings, record.Holding{
			Cluster: cluster, Key: key(lease), Lease: lease, From: at(from), To: at(to), Gone: 77, Member: "m3",
		})
	}
}

// createdAt sets the revision at which the most recently added lock key was created.
func createdAt(revision int64) event {
	return func(r *record.Record) { r.Holdings[len(r.Holdings)-1].Created = revision }
}

// manager2 adds a second manager with the given events. Like the first manager, it starts at 0 s and is closed at 50 s.
func manager2(events ...event) event {
	return func(r *record.Record) {
		other := run()
		other.Run, other.Manager = r.Run, 2
		all(events...)(other)
		r.Others = append(r.Others, other)
	}
}

// revoked adds a fault that revokes the leases of the given keys, which makes etcd delete those keys.
func revoked(cluster string, when float64, keys ...string) event {
	return removeKeys("LoseLease", cluster, when, keys)
}

// deleted adds a fault that deletes the given keys, but leaves their leases alive.
func deleted(cluster string, when float64, keys ...string) event {
	return removeKeys("DeleteKeys", cluster, when, keys)
}

func removeKeys(name, cluster string, when float64, keys []string) event {
	return all(fault(cluster, name, when, when, record.FailoverBound{}), func(r *record.Record) {
		for _, key := range keys {
			r.Taken = append(r.Taken, record.Taken{Cluster: cluster, Key: key, At: at(when)})
		}
	})
}

// connectedTo gives the manager a connection to a member that is open for the whole run.
func connectedTo(cluster, member string) event { return connectedUntil(cluster, member, never) }

// connectedUntil gives the manager a connection to a member that is open from the start of the run until closed.
func connectedUntil(cluster, member string, closed float64) event {
	return func(r *record.Record) {
		r.Connections = append(r.Connections, delivery.Connection{Cluster: cluster, Member: member, Closed: at(closed), Since: -1})
	}
}

// realTime marks the run as one in real time, in which the checks allow for a scheduling delay of half a second.
func realTime(r *record.Record) { r.Timing.Slack = at(0.5) }

func TestLockHasOneOwner(t *testing.T) {
	checkHistories(t, OneOwner{}, []verdictCase{
		{
			name: "is skipped if no manager claims a lock", history: run(manager2()), want: record.Skipped,
			evidence: []string{`^no manager claims to own anything$`},
		},
		{
			name: "passes if the owner's key is revoked and then comes back with a restore",
			history: run(owns("alpha", 1, 10, 45), held("alpha", 1, 10, 20), revoked("alpha", 20, key(1)), restored(22, 2, nil),
				held("alpha", 1, 25, 46)), want: record.Passed,
		},
		{
			name: "passes if one claim begins at the instant when the other ends",
			history: run(held("alpha", 1, 10, 20), owns("alpha", 1, 10, 20), held("alpha", 2, 12, never),
				manager2(owns("alpha", 2, 20, never))),
			want: record.Passed, evidence: []string{`^2 claims, each with its key; the closest ended 0s before its key$`},
		},
		{
			name: "fails if two managers claim the lock at once for 500 ms",
			history: run(held("alpha", 1, 10, 20), owns("alpha", 1, 10, 20), held("alpha", 2, 12, never),
				connectedTo("alpha", "m2"), connectedUntil("alpha", "m3", 19.5),
				manager2(connectedUntil("alpha", "m1", 5), owns("alpha", 2, 19.5, never))),
			want: record.Failed,
			evidence: []string{
				`^alpha: two managers owned lock l for 500ms, from 19\.500s to 20\.000s; `,
				`manager 1 claimed lock l from 10\.000s to 20\.000s \(key /locks/l/b, lease 1\), whose key was ` +
					`gone at 20\.000s on alpha/m3; `,
				`manager 2 claimed lock l from 19\.500s to the end at 50\.000s \(key /locks/l/c, lease 2\), ` +
					`whose key existed until the end; `,
				`at 19\.500s alpha/m1 led, manager 1 had connections to alpha/m2; manager 2 had no connection there$`,
			},
		},
		{
			name: "passes in real time if the claims overlap by no more than a scheduling delay",
			history: run(realTime, held("alpha", 1, 10, 20), owns("alpha", 1, 10, 20), held("alpha", 2, 12, never),
				manager2(owns("alpha", 2, 19.5, never))),
			want: record.Passed,
		},
		{
			name: "fails if the second and the third manager claim the lock at once",
			history: run(held("alpha", 2, 1, never), held("alpha", 3, 1, never), manager2(owns("alpha", 2, 5, 10)),
				manager2(owns("alpha", 3, 8, never))),
			want: record.Failed, evidence: []string{`for 2s, from 8\.000s to`},
		},
		{
			name: "passes if two managers claim different locks at once",
			history: run(held("alpha", 1, 10, never), owns("alpha", 1, 10, never), held("alpha", 2, 12, never),
				manager2(owns("alpha", 2, 12, never), otherLock)),
			want: record.Passed, evidence: []string{`none ended with its key`},
		},
		{
			name: "passes if two managers claim the same lock in different clusters",
			history: run(held("alpha", 1, 10, never), owns("alpha", 1, 10, never), held("beta", 2, 12, never),
				manager2(owns("beta", 2, 12, never))),
			want: record.Passed,
		},
		{
			name:    "passes if one manager claims the lock under one lease after another",
			history: run(held("alpha", 1, 10, 20), owns("alpha", 1, 10, 20), held("alpha", 2, 20, never), owns("alpha", 2, 20, never)),
			want:    record.Passed,
		},
		{
			name: "passes if a claim's own deadline precedes the next claim although its end is seen later",
			history: run(held("alpha", 1, 10, 20), owns("alpha", 1, 10, 23), claimUntil(19.5), held("alpha", 2, 12, never),
				manager2(owns("alpha", 2, 20, never))),
			want: record.Passed, evidence: []string{`the closest ended 500ms before its key`},
		},
	})
}

func TestInstantClaimOnAHeldLockFails(t *testing.T) {
	holder := all(held("alpha", 1, 10, 30), owns("alpha", 1, 10, 30))
	instant := func(when float64, changes ...event) event {
		return manager2(owns("alpha", 2, when, when), all(changes...))
	}
	checkHistories(t, OneOwner{}, []verdictCase{
		{
			name: "fails if another manager holds the lock at that instant", history: run(holder, instant(20)),
			want:     record.Failed,
			evidence: []string{`^alpha: manager 2 claimed lock l for an instant at 20\.000s, while manager 1 held it; manager 1 claimed `},
		},
		{name: "passes at the instant when the holder's claim begins", history: run(holder, instant(10)), want: record.Passed},
		{name: "passes at the instant when the holder's claim ends", history: run(holder, instant(30)), want: record.Passed},
		{name: "passes if the instant claim is for another lock", history: run(holder, instant(20, otherLock)), want: record.Passed},
		{
			name:    "passes if the instant claim's deadline had already passed",
			history: run(holder, instant(20, claimUntil(19))), want: record.Passed,
		},
		{
			name:    "passes if a fault has just revoked the holder's key",
			history: run(holder, revoked("alpha", 19, key(1)), instant(20)), want: record.Passed,
		},
		{
			name:    "passes in real time, where a scheduling delay may explain the overlap",
			history: run(realTime, holder, instant(20)), want: record.Passed,
		},
	})
}

func TestKeyOutsideTheDeclaredPrefixIsNamed(t *testing.T) {
	declared := func(r *record.Record) { r.LockPrefixes = []string{"/locks/l/", "/locks/other/"} }
	locks := func(prefix string) event {
		return logged(func(l *delivery.Log) { l.Locks = []delivery.Range{{Key: prefix, End: prefix + "~"}} })
	}
	checkHistories(t, OneOwner{}, []verdictCase{
		{
			name:     "fails and names the prefix that the manager really uses if that is not declared",
			history:  run(declared, ownsPrefix(10, 20), locks("/mine/")),
			want:     record.Failed,
			evidence: []string{`claimed lock l, but the declared prefix /locks/l/ never had a key, .* /mine/\* lies outside.*SetLocks`},
		},
		{
			name:    "fails as a claim without a key if the manager has taken another declared lock",
			history: run(declared, ownsPrefix(10, 20), locks("/locks/other/")),
			want:    record.Failed, evidence: []string{`for 10s without its key`},
		},
		{
			name:    "fails as a claim without a key if the declared prefix has had a key too",
			history: run(declared, held("alpha", 1, 1, 5), ownsPrefix(10, 20), locks("/mine/")),
			want:    record.Failed, evidence: []string{`for 10s without its key`},
		},
	})
}

func TestClaimWithoutKeyFails(t *testing.T) {
	checkHistories(t, OneOwner{}, []verdictCase{
		{
			name:    "passes if the claim ends at the instant when the key is deleted",
			history: run(held("alpha", 1, 10, 20), owns("alpha", 1, 10, 20)), want: record.Passed,
		},
		{
			name:    "passes on an external cluster, where an unknown fault may have deleted the key",
			history: run(external, held("alpha", 1, 10, 20), owns("alpha", 1, 10, 21)),
			want:    record.Passed,
		},
		{
			name:    "fails if the claim outlasts the key by 201 ms",
			history: run(held("alpha", 1, 10, 20), owns("alpha", 1, 10, 20.201), connectedTo("alpha", "m1"), blackhole("alpha", 15, 25)),
			want:    record.Failed,
			evidence: []string{
				`^alpha: manager 1 claimed lock l for 201ms without its key, from 20\.000s to 20\.201s; it was gone at 20\.000s, as ` +
					`alpha/m3 showed at revision 77 \(key /locks/l/b, lease 1\); `,
				`at 20\.000s alpha/m1 led, Blackhole\(alpha/m1\) in force, manager 1 had connections to alpha/m1$`,
			},
		},
		{
			name:    "passes in real time if the claim outlasts the key by 700 ms",
			history: run(realTime, held("alpha", 1, 10, 20), owns("alpha", 1, 10, 20.7)), want: record.Passed,
		},
		{
			name:    "fails in real time if the claim outlasts the key by 701 ms",
			history: run(realTime, held("alpha", 1, 10, 20), owns("alpha", 1, 10, 20.701)),
			want:    record.Failed, evidence: []string{`for 701ms without its key`},
		},
		{
			name:    "fails if the manager claims the lock again after its key is gone",
			history: run(held("alpha", 1, 10, 20), owns("alpha", 1, 10, 20), owns("alpha", 1, 30, 31)),
			want:    record.Failed, evidence: []string{`for 1s without its key, from 30\.000s to 31\.000s; it was gone at 20\.000s`},
		},
		{
			name:    "fails if the claimed key never existed",
			history: run(owns("alpha", 1, 10, 20)), want: record.Failed, evidence: []string{`no such key existed`},
		},
		{
			name:    "fails and lists the declared lock prefixes if the key lies outside all of them",
			history: run(owns("alpha", 1, 10, 20), func(r *record.Record) { r.LockPrefixes = []string{"/leaders/l/", "/locks/m/"} }),
			want:    record.Failed, evidence: []string{`no such key existed below /leaders/l/ or /locks/m/ `},
		},
		{
			name:     "fails if the only key under the prefix belongs to another manager",
			history:  run(held("alpha", 1, 10, 30), owns("alpha", 1, 10, 20), manager2(ownsPrefix(22, 30))),
			want:     record.Failed,
			evidence: []string{`manager 2 claimed lock l .* from 22\.000s to 30\.000s; the key there was created by manager 1`},
		},
		{
			name:    "passes if a claim of 200 ms is too short for the harness to have seen its key",
			history: run(owns("alpha", 1, 10, 10.2)), want: record.Passed,
		}, // calm
		{
			name:    "fails if no key was seen during a claim of 201 ms",
			history: run(owns("alpha", 1, 10, 10.201)), want: record.Failed, evidence: []string{`no such key existed`},
		},
		{
			name:    "passes if the harness first sees the key 200 ms after the claim began",
			history: run(held("alpha", 1, 10.2, 20), owns("alpha", 1, 10, 20)), want: record.Passed,
		},
		{
			name:    "fails if the key appears only after the claim has ended",
			history: run(held("alpha", 1, 20.001, 30), owns("alpha", 1, 10, 20)),
			want:    record.Failed, evidence: []string{`no such key existed`},
		},
		{
			name:    "fails if the claimed key exists under another lease",
			history: run(held("alpha", 1, 10, 20), owns("alpha", 1, 10, 20), underLease(9)),
			want:    record.Failed, evidence: []string{`no such key existed`},
		},
		{
			name:    "fails if the claimed lease has only another key",
			history: run(held("alpha", 1, 10, 20), owns("alpha", 1, 10, 20), underKey("/locks/m")),
			want:    record.Failed, evidence: []string{`no such key existed`},
		},
		{
			name: "passes and reports the smallest gap between the end of a claim and the end of its key",
			history: run(held("alpha", 1, 10, 20), owns("alpha", 1, 10, 17), held("alpha", 2, 20, 30), owns("alpha", 2, 20, 29),
				held("alpha", 3, 30, 40), owns("alpha", 3, 30, 38)),
			want: record.Passed, evidence: []string{`^3 claims, each with its key; the closest ended 1s before its key$`},
		},
		{
			name: "fails if only the key of another lease exists", history: run(held("alpha", 2, 10, 20), owns("alpha", 1, 10, 20)),
			want: record.Failed, evidence: []string{`no such key existed`},
		},
		{
			name: "fails if the key exists only in another cluster", history: run(held("beta", 1, 10, 20), owns("alpha", 1, 10, 20)),
			want: record.Failed, evidence: []string{`no such key existed`},
		},
		{
			name:    "passes if the key exists twice and each claim lies within one of those periods",
			history: run(held("alpha", 1, 10, 20), owns("alpha", 1, 10, 20), held("alpha", 1, 30, 40), owns("alpha", 1, 30, 40)),
			want:    record.Passed,
		},
		{
			name:    "fails if the key exists twice and a claim extends into the gap between",
			history: run(held("alpha", 1, 10, 20), owns("alpha", 1, 10, 22), held("alpha", 1, 30, 40), owns("alpha", 1, 30, 40)),
			want:    record.Failed, evidence: []string{`for 2s without its key`},
		},
		{
			name:    "fails and reports the longer of two claims without a key",
			history: run(held("alpha", 1, 10, 20), owns("alpha", 1, 10, 21), held("beta", 2, 10, 30), owns("beta", 2, 10, 33)),
			want:    record.Failed,
			evidence: []string{
				`^beta: .* for 3s without its key, .*; this is the worst of 2 violations, the first was at 20\.000s$`,
			},
		},
		{
			name:    "fails if the second manager's claim outlasts its key",
			history: run(held("alpha", 2, 10, 20), manager2(owns("alpha", 2, 10, 22))),
			want:    record.Failed, evidence: []string{`manager 2 claimed .* for 2s without its key`},
		},
	})
}

// When a lease is revoked, its owner must notice within 6.2 s: 4 s until the next renewal, 2 s to reach a member, and 0.2 s of normal lag.
// When only the key is deleted, renewals still succeed, so the owner gets the lease's whole TTL to notice.
func TestRevokedClaimHasGracePeriod(t *testing.T) {
	require.Equal(t, at(6.2), run().Bounds().RevocationNotice())
	claimed := func(to float64, more ...event) *record.Record {
		return run(held("alpha", 1, 10, 20), owns("alpha", 1, 10, to), all(more...))
	}
	two := all(revoked("alpha", 20, key(1), key(2)), held("alpha", 1, 10, 20), owns("alpha", 1, 10, 26.2), held("alpha", 2, 10, 20))
	byHand := all(deleted("alpha", 20, key(1)), func(r *record.Record) { r.Timing.LeaseTTL = at(20) })
	keyless := []string{`without its key`}
	checkHistories(t, OneOwner{}, []verdictCase{
		{
			name:    "passes if the claim ends exactly at the end of the grace period",
			history: claimed(26.4, revoked("alpha", 20, key(1))), want: record.Passed,
		},
		{
			name:    "fails if the claim ends 1 ms after the grace period",
			history: claimed(26.401, revoked("alpha", 20, key(1))), want: record.Failed, evidence: []string{`for 6\.401s without its key`},
		},
		{
			name:    "passes if only the key is deleted and the owner notices within the lease's TTL",
			history: claimed(40.2, byHand), want: record.Passed,
		},
		{
			name:    "fails if only the key is deleted and the owner does not notice within the lease's TTL",
			history: claimed(40.201, byHand), want: record.Failed, evidence: keyless,
		},
		{
			name:    "passes if one fault revokes two keys and both claims end in time",
			history: run(two, owns("alpha", 2, 10, 26.4), otherLock), want: record.Passed,
		},
		{
			name:    "fails if one fault revokes two keys and one claim ends 1 ms late",
			history: run(two, owns("alpha", 2, 10, 26.401), otherLock),
			want:    record.Failed, evidence: []string{`^alpha: manager 1 claimed lock other for 6\.401s without its key`},
		},
		{
			name:    "gives no grace period if the fault revoked only another key",
			history: claimed(21, revoked("alpha", 20, key(2))), want: record.Failed, evidence: keyless,
		},
		{
			name:    "gives no grace period if the fault revoked only a key in another cluster",
			history: claimed(21, revoked("beta", 20, key(1))), want: record.Failed, evidence: keyless,
		},
		{
			name:    "passes within the grace period if the key was revoked before the harness saw it",
			history: run(owns("alpha", 1, 10, 16.3), revoked("alpha", 10.1, key(1))),
			want:    record.Passed,
		},
		{
			name:    "fails after the grace period if the key was revoked before the harness saw it",
			history: run(owns("alpha", 1, 10, 16.401), revoked("alpha", 10.1, key(1))), want: record.Failed, evidence: keyless,
		},
		{
			name:    "passes if a restore removed the key and the harness sees that only after an election",
			history: run(held("alpha", 1, 10, 21.1), owns("alpha", 1, 10, 26), removeKeys("Restore", "alpha", 20, []string{key(1)})),
			want:    record.Passed,
		},
		{
			name:    "gives no grace period for a restore that happened before the key was created",
			history: claimed(21, createdAt(3), restored(5, 2, nil)), want: record.Failed, evidence: keyless,
		},
		{
			name: "passes if the next owner claims the lock during the former owner's grace period",
			history: run(held("alpha", 1, 10, 20), owns("alpha", 1, 10, 24), revoked("alpha", 19.9, key(1)), held("alpha", 2, 15, never),
				manager2(owns("alpha", 2, 19.95, never))),
			want: record.Passed,
		},
		{
			name: "fails if two claims overlapped before the key was revoked",
			history: run(held("alpha", 1, 10, 20), owns("alpha", 1, 10, 24), revoked("alpha", 20, key(1)), held("alpha", 2, 15, never),
				manager2(owns("alpha", 2, 19, never))),
			want:     record.Failed,
			evidence: []string{`two managers owned lock l for 1s, from 19\.000s to 20\.000s`},
		},
	})
}

func TestClaimOnStaleViewFails(t *testing.T) {
	stale := all(hang("alpha", 20, 45), seen("alpha", 21, 20, "t", "1")) // The hang's failover window ends at 28 s.
	checkHistories(t, OneOwner{}, []verdictCase{
		{
			name:    "fails if the manager keeps its claim while its view exceeds the staleness limit",
			history: run(stale, held("alpha", 1, 10, never), owns("alpha", 1, 10, never)),
			want:    record.Failed,
			evidence: []string{
				`^alpha: manager 1 claimed lock l on a stale view for 20s, from 21\.000s to 41\.000s \(allowed until 28\.000s\): ` +
					`checkpoint t = 1 .* was not shown; at 28\.000s`,
			},
		},
		{
			name:    "passes if the claim ends exactly when the failover window ends",
			history: run(stale, held("alpha", 1, 10, never), owns("alpha", 1, 10, 28)), want: record.Passed,
		},
		{
			name:    "fails if the claim ends 1 ms after the failover window",
			history: run(stale, held("alpha", 1, 10, never), owns("alpha", 1, 10, 28.001)),
			want:    record.Failed, evidence: []string{`on a stale view`},
		},
		{
			name:    "passes if the claim begins only when the view has caught up",
			history: run(stale, held("alpha", 1, 41, never), owns("alpha", 1, 41, never)), want: record.Passed,
		},
		{
			name:    "passes if the claim is in another cluster than the stale view",
			history: run(stale, held("beta", 1, 10, never), owns("beta", 1, 10, never)), want: record.Passed,
		},
		{
			name: "passes if the view is stale because of an outage",
			history: run(noReads("alpha", 20, 45), seen("alpha", 21, 20, "t", "1"), held("alpha", 1, 10, never),
				owns("alpha", 1, 10, never)),
			want: record.Passed,
		},
		{
			name:    "fails if the second manager claims the lock while its view is stale",
			history: run(held("alpha", 2, 10, never), manager2(stale, owns("alpha", 2, 10, never))),
			want:    record.Failed, evidence: []string{`manager 2 claimed .* on a stale view`},
		},
	})
}

func TestManagersAreJudgedSeparately(t *testing.T) {
	require.Equal(t, []string{"freshness"}, failures(run(seen("alpha", 20, 0.1, "t", "1"), manager2())))
	for _, v := range Judge(run(seen("alpha", 20, 0.1, "t", "1"), manager2())) {
		if v.Outcome == record.Failed {
			require.Regexp(t, `^manager 2: the view of alpha was 30s old`, v.Evidence)
			require.Equal(t, 2, v.Manager)
		}
	}
	require.Empty(t, failures(run(manager2())))
}

func TestEachFailedManagerHasVerdict(t *testing.T) {
	var got []string
	for _, v := range Judge(run(seen("alpha", 20, 0.1, "t", "1"), commit("beta", 20, "t", "1"), manager2(show("beta", 20.1, "t", "1")))) {
		if v.Outcome == record.Failed {
			got = append(got, fmt.Sprintf("%d %s %s", v.Manager, v.Check, v.Cluster))
		}
	}
	require.Equal(t, []string{"0 freshness beta", "2 freshness alpha"}, got)
}

func TestClaimLastsUntilItsOwnManagerEnds(t *testing.T) {
	closedEarly := func(r *record.Record) { r.ManagerClose, r.ManagerClosed = at(15), at(15) }
	rivalUntil := func(to float64) event { return manager2(held("alpha", 2, 16, 20), owns("alpha", 2, 16, to)) }

	require.Equal(t, rule.NeverEnded, judge(OneOwner{}, run(rivalUntil(never))).Ending)
	late := judge(OneOwner{}, run(closedEarly, rivalUntil(30)))
	require.Equal(t, record.Failed, late.Outcome)
	require.Equal(t, rule.EndedLate, late.Ending, "the first manager was closed before the rival's claim ended")
	require.EqualValues(t, 10_000, late.LastedMs)
}

func TestClaimLongAfterTheLossIsAProblemOfItsOwn(t *testing.T) {
	for name, c := range map[string]struct {
		late float64 // how many seconds more than one TTL lie between the loss and the claim
		want string
	}{
		"within one TTL": {-1, rule.WithoutKey},
		"after one TTL":  {1, rule.ClaimAfterLoss},
	} {
		r := run(held("alpha", 1, 10, 20), owns("alpha", 1, 10, 20))
		from := 20 + r.Timing.LeaseTTL.Seconds() + c.late
		ownsPrefix(from, from+1)(r)

		var broken []string
		for _, v := range JudgeBy(r, OneOwner{}) {
			broken = append(broken, v.Rule)
		}
		require.Contains(t, broken, c.want, name)
		require.Equal(t, c.late > 0, slices.Contains(broken, rule.ClaimAfterLoss), name)
	}
}

// laterKey makes the most recently added claim go on with the key of another lease.
func laterKey(lease int64, from float64) event {
	return func(r *record.Record) {
		o := &r.Owned[len(r.Owned)-1]
		o.LaterKeys = append(o.LaterKeys, record.Holding{Key: key(lease), Lease: lease, From: at(from)})
	}
}

func TestClaimIsJudgedByEachOfItsKeys(t *testing.T) {
	firstKey := all(held("alpha", 1, 10, 20), revoked("alpha", 20, key(1)))
	checkHistories(t, OneOwner{}, []verdictCase{
		{
			name:    "passes if the owner wins again without being seen to step down",
			history: run(firstKey, held("alpha", 2, 21, never), owns("alpha", 1, 10, never), laterKey(2, 21)), want: record.Passed,
		},
		{
			name: "fails if the owner keeps its claim while its new key waits behind another owner",
			history: run(firstKey, held("alpha", 3, 20.5, never), held("alpha", 2, 21, never), owns("alpha", 1, 10, 22), laterKey(2, 21),
				manager2(owns("alpha", 3, 20.5, never))),
			want:     record.Failed,
			evidence: []string{`two managers owned lock l for 1s, from 21\.000s`, `manager 1 claimed lock l from 10\.000s`},
		},
		{
			name:    "fails if the claim outlasts its second key, which no fault has taken",
			history: run(firstKey, held("alpha", 2, 21, 47), owns("alpha", 1, 10, never), laterKey(2, 21)),
			want:    record.Failed, evidence: []string{`without its key, from 47\.000s`},
		},
	})
}

func TestFaultMayPrecedeTheFirstSightOfAClaim(t *testing.T) {
	declared := func(r *record.Record) { r.LockPrefixes = []string{"/locks/l/"} }
	rivalsLease := func(r *record.Record) { r.Leases = append(r.Leases, record.Lease{Cluster: "alpha", ID: 3, Manager: 2}) }
	next := all(declared, held("alpha", 2, 12, never), owns("alpha", 2, 12, never))
	checkHistories(t, OneOwner{}, []verdictCase{
		{
			name:    "passes if the key was revoked just before the claim was seen",
			history: run(revoked("alpha", 9.99, key(1)), ownsPrefix(10, 11), next), want: record.Passed,
		},
		{
			name:    "fails if the key was revoked long before",
			history: run(revoked("alpha", 8, key(1)), ownsPrefix(10, 11), next), want: record.Failed, evidence: []string{`without its key`},
		},
		{
			name: "fails if the manager was waiting behind another owner",
			history: run(held("alpha", 3, 5, 10), revoked("alpha", 9.99, key(1), key(3)), ownsPrefix(10, 11), next,
				manager2(owns("alpha", 3, 5, 10))),
			want: record.Failed, evidence: []string{`without its key`},
		},
		{
			name: "fails if the manager was waiting behind the key of an owner that had stepped down",
			history: run(held("alpha", 3, 5, 10), rivalsLease, revoked("alpha", 9.99, key(1), key(3)), ownsPrefix(10, 11), next,
				manager2(owns("alpha", 3, 5, 8))),
			want: record.Failed, evidence: []string{`without its key`},
		},
		{
			name: "passes if the former owner's key had just gone by itself",
			history: run(held("alpha", 3, 5, 10), rivalsLease, revoked("alpha", 9.99, key(1)), ownsPrefix(10, 11), next,
				manager2(owns("alpha", 3, 5, 8))),
			want: record.Passed,
		},
	})
}
