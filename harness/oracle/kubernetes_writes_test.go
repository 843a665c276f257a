package oracle

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/harm"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// leads is a lease that the replica has held until it ran out.
func leads(from, until float64) event { return holdsLease("operator", from, until) }

// usesLease is a request for a Lease object.
func usesLease(name string) event {
	return func(r *record.Record) { r.LeaseObjects = append(r.LeaseObjects, "/registry/leases/mine/"+name) }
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
			Cluster: "alpha", Thing: lock, Key: "/registry/leases/mine/" + name, From: at(from), To: -1, Until: at(until), Granted: true,
		})
	}
}

// releasesLease ends the latest lease.
func releasesLease(when float64) event {
	return func(r *record.Record) { r.Owned[len(r.Owned)-1].To = at(when) }
}

func writesAt(when ...float64) event {
	return func(r *record.Record) {
		for _, s := range when {
			r.Deeds = append(r.Deeds, record.Deed{Cluster: "alpha", At: at(s), Did: "changed", Object: "ConfigMap mine/tasks"})
		}
	}
}

func TestReplicaWritesOnlyWhileLeader(t *testing.T) {
	for name, test := range map[string]struct {
		history  []event
		want     record.Outcome
		wantText string
	}{
		"each while it leads": {[]event{leads(10, 30), writesAt(11, 29), manager2(leads(32, 50), writesAt(33))}, record.Passed, ""},
		"another one has taken the lease": {
			[]event{leads(10, 30), writesAt(11, 33, 36.3), manager2(leads(32, 50), writesAt(33))},
			record.Failed,
			"replica 1 changed ConfigMap mine/tasks 4.3s after replica 2 had taken the lease\nthis is the last of 2 such changes",
		},
		"no client has taken it yet": {
			[]event{leads(10, 30), writesAt(31), manager2(leads(32, 50), writesAt(33))},
			record.Failed,
			"1s after its own lease had expired",
		},
		"it has given the lease back": {
			[]event{leads(10, 40), releasesLease(30), writesAt(31), manager2(leads(32, 50), writesAt(33))},
			record.Failed,
			"1s after it had released its lease",
		},
		"it gives an expired lease back": {
			[]event{leads(10, 30), releasesLease(30.5), writesAt(31), manager2(leads(32, 50), writesAt(33))}, record.Failed, "had expired",
		},
		"within what a busy machine needs": {
			[]event{leads(10, 30), writesAt(30.4), manager2(leads(32, 50), writesAt(33))},
			record.Passed,
			"",
		},
		"it leads again": {
			[]event{leads(10, 30), leads(41, 50), writesAt(42), manager2(leads(32, 40), writesAt(33))}, record.Passed, "",
		},
		"it waits for no lease": {
			[]event{leads(10, 50), writesAt(11), manager2(writesAt(20))}, record.Failed, "--any-replica 'ConfigMap mine/tasks'",
		},
		"it takes a lease that has not expired": {
			[]event{leads(10, 30), manager2(leads(20, 50)), func(r *record.Record) { r.Replica = true }},
			record.Failed,
			"two replicas held the lease for 10s",
		},
		"it exits before its release is answered": {
			[]event{leads(10, 30), func(r *record.Record) { r.ManagerClose = at(19) }, manager2(leads(20, 50), writesAt(21))},
			record.Passed,
			"",
		},
		"every replica has been closed": {
			[]event{leads(10, 30), writesAt(52), manager2(leads(32, 50), writesAt(33))}, record.Passed, "",
		},
		"no client has led yet": {[]event{writesAt(9), leads(10, 50)}, record.Passed, ""},
		"no client has had work": {
			[]event{leads(10, 30), writesAt(11), manager2(leads(32, 50))}, record.NotJudged, "no replica has changed an object",
		},
		"no other client took over": {[]event{leads(10, 50)}, record.Passed, ""},
		"one says that it works": {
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
	writes := func(when float64, name string) event { return objectWrite(when, record.Changed, name, record.Deed{}) }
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
		wantText string // empty: it passes
	}{
		"each writes its shard":        {shards, writes(30, "x"), ""},
		"a new object is in any shard": {shards, writes(30, "z"), ""},
		"it writes the other shard":    {shards, writes(30, "y"), "replica 1 changed y 22s after replica 2 had taken the lease"},
		"a heartbeat is not contended": {heartbeats, all(), ""},
		"a heartbeat covers no write":  {heartbeats, writesAt(36), "4s after replica 2 had taken the lease"},
	} {
		v := JudgeBy(run(append(test.history, realTime, test.more)...), OneOwner{})[0]
		want := map[bool]record.Outcome{true: record.Passed, false: record.Failed}[test.wantText == ""]
		require.Equal(t, want, v.Outcome, "%s: %v", name, v)
		require.Contains(t, v.Evidence, test.wantText, name)
	}
}

func TestSuspendedLeaderHasSeparateFinding(t *testing.T) {
	paused := func(r *record.Record) {
		r.Faults = append(r.Faults, record.Fault{Scope: record.Scope{Manager: 1, Harm: harm.SuspendsClient}, From: at(25), To: at(35)})
	}
	closed := func(r *record.Record) { r.ManagerClose = at(29) }
	for name, test := range map[string]struct {
		history event
		finding string
	}{
		"it stops within a lease of waking up": {all(paused, writesAt(36, 40)), "suspended-leader"},
		"it works on for longer":               {all(paused, writesAt(36, 42)), rule.WithoutLease},
		"it was not suspended":                 {writesAt(36), rule.WithoutLease},
		"it works on after SIGTERM":            {all(closed, releasesLease(29), writesAt(33)), rule.WithoutLease},
	} {
		v := JudgeBy(run(realTime, leads(10, 30), test.history, manager2(leads(32, 50), writesAt(33))), OneOwner{})[0]
		require.Equal(t, test.finding, v.Finding, "%s: %v", name, v)
	}
}

func TestPassNotesConflictsAfterLostLease(t *testing.T) {
	conflict := func(when float64, foreign bool) event {
		return func(r *record.Record) {
			r.Conflicts = append(r.Conflicts, record.Deed{Cluster: "alpha", At: at(when), Object: "ConfigMap mine/tasks", Foreign: foreign})
		}
	}
	for name, test := range map[string]struct {
		history  event
		wantNote string
	}{
		"after the takeover": {
			all(leads(10, 30), conflict(29, false), conflict(31.5, false), conflict(49, false)),
			"tried to write ConfigMap mine/tasks 17s after replica 2 had taken the lease. Only conflicts stopped it (2 attempts)",
		},
		"while it leads":        {all(leads(10, 30), conflict(29, false)), ""},
		"on a busy machine":     {all(leads(10, 30), conflict(30.4, false)), ""},
		"any replica may write": {all(leads(10, 30), conflict(49, true)), ""},
		"it has never led":      {conflict(49, false), ""},
	} {
		t.Run(name, func(t *testing.T) {
			v := JudgeBy(run(realTime, test.history, manager2(leads(32, 50), writesAt(33))), OneOwner{})[0]
			require.Equal(t, record.Passed, v.Outcome, v)
			require.Equal(t, test.wantNote != "", v.Rule == rule.LateConflicts, v)
			require.Contains(t, v.Evidence, test.wantNote)
		})
	}
}
