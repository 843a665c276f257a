package check

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// leads makes the replica take the controller's Lease object at from, and hold the lease until it expires at until.
func leads(from, until float64) event { return holdsLease("operator", from, until) }

// usesLease records that the replica has sent a request for the Kubernetes Lease object with the given name.
func usesLease(name string) event {
	return func(r *record.Record) {
		r.Kubernetes.LeaseObjects = append(r.Kubernetes.LeaseObjects, "/registry/leases/mine/"+name)
	}
}

//go:noinline
func holdsLease(name string, from, until float64) event {
	return func(r *record.Record) {
		usesLease(name)(r)
		lock := testLock
		if name != "operator" {
			lock.Name = name
		}
		r.Owned = append(r.Owned, record.Ownership{
			Cluster: "alpha", Lock: lock, Key: "/registry/leases/mine/" + name, From: at(from), To: -1, Until: at(until), Granted: true,
		})
	}
}

// releasesLease makes the replica release its most recently added lease at the given time.
func releasesLease(when float64) event {
	return func(r *record.Record) { r.Owned[len(r.Owned)-1].To = at(when) }
}

func writesAt(when ...float64) event {
	return func(r *record.Record) {
		for _, s := range when {
			r.Kubernetes.Writes = append(r.Kubernetes.Writes, audit.Write{
				Cluster: "alpha", At: at(s), Did: "changed", Object: "ConfigMap mine/tasks",
			})
		}
	}
}

func TestReplicaWritesOnlyWhileLeader(t *testing.T) {
	for name, test := range map[string]struct {
		history  []event
		want     record.Outcome
		wantText string
	}{
		"passes if each replica writes only while it leads": {
			[]event{leads(10, 30), writesAt(11, 29), manager2(leads(32, 50), writesAt(33))}, record.Passed, "",
		},
		"fails if a replica writes after another has taken the lease": {
			[]event{leads(10, 30), writesAt(11, 33, 36.3), manager2(leads(32, 50), writesAt(33))},
			record.Failed,
			"replica 1 changed ConfigMap mine/tasks 4.3s after replica 2 had taken the lease\nthis is the last of 2 such changes",
		},
		"fails if a replica writes after its lease expired but before another takes it": {
			[]event{leads(10, 30), writesAt(31), manager2(leads(32, 50), writesAt(33))},
			record.Failed,
			"1s after its own lease had expired",
		},
		"fails if a replica writes after it has released the lease": {
			[]event{leads(10, 40), releasesLease(30), writesAt(31), manager2(leads(32, 50), writesAt(33))},
			record.Failed,
			"1s after it had released its lease",
		},
		"fails and reports the expiry if a replica writes after releasing a lease that had expired": {
			[]event{leads(10, 30), releasesLease(30.5), writesAt(31), manager2(leads(32, 50), writesAt(33))}, record.Failed, "had expired",
		},
		"passes if a write follows the expiry by less than a scheduling delay": {
			[]event{leads(10, 30), writesAt(30.4), manager2(leads(32, 50), writesAt(33))},
			record.Passed,
			"",
		},
		"passes if a replica writes after it has regained the lease": {
			[]event{leads(10, 30), leads(41, 50), writesAt(42), manager2(leads(32, 40), writesAt(33))}, record.Passed, "",
		},
		"fails if a replica writes without ever having held the lease": {
			[]event{leads(10, 50), writesAt(11), manager2(writesAt(20))}, record.Failed, "--any-replica 'ConfigMap mine/tasks'",
		},
		"fails if a replica takes a lease that has not expired": {
			[]event{leads(10, 30), manager2(leads(20, 50)), func(r *record.Record) { r.Kubernetes.IsReplica = true }},
			record.Failed,
			"two replicas held the lease for 10s",
		},
		"passes if the leader exits before its release is confirmed and another takes the lease": {
			[]event{leads(10, 30), func(r *record.Record) { r.ManagerClose = at(19) }, manager2(leads(20, 50), writesAt(21))},
			record.Passed,
			"",
		},
		"ignores a write that comes after every replica has been closed": {
			[]event{leads(10, 30), writesAt(52), manager2(leads(32, 50), writesAt(33))}, record.Passed, "",
		},
		"passes if a replica writes before any replica has led": {[]event{writesAt(9), leads(10, 50)}, record.Passed, ""},
		"is not judged if no replica writes after the takeover": {
			[]event{leads(10, 30), writesAt(11), manager2(leads(32, 50))}, record.NotJudged, "no replica has changed an object",
		},
		"passes if one replica leads throughout and writes nothing": {[]event{leads(10, 50)}, record.Passed, ""},
		"fails if a replica still claims to lead after its lease has expired": {
			[]event{leads(10, 30), owns("alpha", 0, 10, 36), manager2(leads(32, 50))}, record.Failed, "its lease had expired",
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := run(append([]event{realTime}, test.history...)...)
			v := JudgeBy(r, OneOwner{})[0]
			require.Equal(t, test.want, v.Outcome, v)
			require.Contains(t, v.Evidence, test.wantText)
		})
	}
}

func TestOnlyContendedLeasesCount(t *testing.T) {
	writes := func(when float64, name string) event {
		return objectWrite(when, audit.Changed, name, audit.Write{})
	}
	shards := []event{
		killedAt20, holdsLease("a", 5, 50), usesLease("b"), writes(6, "x"),
		manager2(holdsLease("b", 8, 50), usesLease("a"), writes(9, "y")),
	}
	heartbeats := []event{
		killedAt20, holdsLease("one", 5, 50), leads(10, 30), writesAt(11), manager2(holdsLease("two", 5, 50), leads(32, 50), writesAt(33)),
	}
	for name, test := range map[string]struct {
		history  []event
		more     event
		wantText string // a part of the failure's evidence, or empty if the check must pass
	}{
		"passes if a replica writes an object of the shard whose lease it holds": {shards, writes(30, "x"), ""},
		"passes if a replica writes a new object, which may belong to any shard": {shards, writes(30, "z"), ""},
		"fails if a replica writes an object of the other replica's shard": {
			shards, writes(30, "y"), "replica 1 changed y 22s after replica 2 had taken the lease",
		},
		"passes if each replica also holds a Lease object of its own as a heartbeat": {heartbeats, all(), ""},
		"fails if a replica writes while it holds only its own heartbeat Lease": {
			heartbeats, writesAt(36), "4s after replica 2 had taken the lease",
		},
	} {
		v := JudgeBy(run(append(test.history, realTime, test.more)...), OneOwner{})[0]
		want := map[bool]record.Outcome{true: record.Passed, false: record.Failed}[test.wantText == ""]
		require.Equal(t, want, v.Outcome, "%s: %v", name, v)
		require.Contains(t, v.Evidence, test.wantText, name)
	}
}

func TestSuspendedLeaderHasSeparateFinding(t *testing.T) {
	paused := func(r *record.Record) {
		r.Faults = append(r.Faults, record.Fault{Scope: record.Scope{Manager: 1, Harm: faultkind.SuspendsClient}, From: at(25), To: at(35)})
	}
	closed := func(r *record.Record) { r.ManagerClose = at(29) }
	for name, test := range map[string]struct {
		history event
		finding string
	}{
		"reports a suspended leader if the writes stop soon after the replica resumes": {all(paused, writesAt(36, 40)), "suspended-leader"},
		"reports writes without the lease if they go on for 7 s after the replica resumes": {
			all(paused, writesAt(36, 42)), rule.WithoutLease,
		},
		"reports writes without the lease if the replica was never suspended": {writesAt(36), rule.WithoutLease},
		"reports writes without the lease if the replica keeps writing during its shutdown": {
			all(closed, releasesLease(29), writesAt(33)), rule.WithoutLease,
		},
	} {
		v := JudgeBy(run(realTime, leads(10, 30), test.history, manager2(leads(32, 50), writesAt(33))), OneOwner{})[0]
		require.Equal(t, test.finding, v.Finding, "%s: %v", name, v)
	}
}

func TestPassNotesConflictsAfterLostLease(t *testing.T) {
	conflict := func(when float64, foreign bool) event {
		return func(r *record.Record) {
			r.Kubernetes.Conflicts = append(r.Kubernetes.Conflicts, audit.Write{
				Cluster: "alpha", At: at(when), Object: "ConfigMap mine/tasks", Foreign: foreign,
			})
		}
	}
	for name, test := range map[string]struct {
		history  event
		wantNote string
	}{
		"adds a note if a former leader's writes conflict after the takeover": {
			all(leads(10, 30), conflict(29, false), conflict(31.5, false), conflict(49, false)),
			"tried to write ConfigMap mine/tasks 17s after replica 2 had taken the lease. Only conflicts stopped it (2 attempts)",
		},
		"adds no note for a conflict while the replica leads":                 {all(leads(10, 30), conflict(29, false)), ""},
		"adds no note for a conflict within a scheduling delay of the expiry": {all(leads(10, 30), conflict(30.4, false)), ""},
		"adds no note for a conflict on an object that any replica may write": {all(leads(10, 30), conflict(49, true)), ""},
		"adds no note for a conflict of a replica that has never led":         {conflict(49, false), ""},
	} {
		t.Run(name, func(t *testing.T) {
			v := JudgeBy(run(realTime, test.history, manager2(leads(32, 50), writesAt(33))), OneOwner{})[0]
			require.Equal(t, record.Passed, v.Outcome, v)
			require.Equal(t, test.wantNote != "", v.Rule == rule.LateConflicts, v)
			require.Contains(t, v.Evidence, test.wantNote)
		})
	}
}
