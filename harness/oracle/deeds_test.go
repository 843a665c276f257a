package oracle

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/record"
)

// leads is a lease that the replica has held until it ran out.
func leads(from, until float64) event {
	return func(r *record.Record) {
		r.Owned = append(r.Owned, record.Ownership{
			Cluster: "alpha", Thing: thing, Key: "/registry/leases/mine/operator", From: at(from), To: -1, Until: at(until), Granted: true,
		})
	}
}

// givesBack ends the latest lease.
func givesBack(when float64) event {
	return func(r *record.Record) { r.Owned[len(r.Owned)-1].To = at(when) }
}

func changes(when ...float64) event {
	return func(r *record.Record) {
		for _, s := range when {
			r.Deeds = append(r.Deeds, record.Deed{Cluster: "alpha", At: at(s), Did: "changed", Object: "ConfigMap mine/tasks"})
		}
	}
}

func TestAReplicaChangesObjectsOnlyWhileItLeads(t *testing.T) {
	for name, test := range map[string]struct {
		history []event
		want    record.Outcome
		says    string
	}{
		"each while it leads": {[]event{leads(10, 30), changes(11, 29), second(leads(32, 50), changes(33))}, record.Passed, ""},
		"another one has taken the lease": {
			[]event{leads(10, 30), changes(11, 33, 36.3), second(leads(32, 50), changes(33))},
			record.Failed,
			"replica 1 changed ConfigMap mine/tasks 4.3s after replica 2 had taken the lease\nthis is the last of 2 such changes",
		},
		"no client has taken it yet": {
			[]event{leads(10, 30), changes(31), second(leads(32, 50), changes(33))}, record.Failed, "1s after its own lease had expired",
		},
		"it has given the lease back": {
			[]event{leads(10, 40), givesBack(30), changes(31), second(leads(32, 50), changes(33))},
			record.Failed,
			"1s after it had released its lease",
		},
		"within what a busy machine needs": {[]event{leads(10, 30), changes(30.4), second(leads(32, 50), changes(33))}, record.Passed, ""},
		"it leads again": {
			[]event{leads(10, 30), leads(41, 50), changes(42), second(leads(32, 40), changes(33))}, record.Passed, "",
		},
		"it waits for no lease": {
			[]event{leads(10, 50), changes(11), second(changes(20))}, record.Failed, "--any-replica 'ConfigMap mine/tasks'",
		},
		"it takes a lease that has not expired": {
			[]event{leads(10, 30), second(leads(20, 50)), func(r *record.Record) { r.Replica = true }},
			record.Failed,
			"two replicas held the lease for 10s",
		},
		"no client has led yet": {[]event{changes(9), leads(10, 50)}, record.Passed, ""},
		"no client has had work": {
			[]event{leads(10, 30), changes(11), second(leads(32, 50))}, record.NotJudged, "no replica has changed an object",
		},
		"no other client took over": {[]event{leads(10, 50)}, record.Passed, ""},
		"one says that it works": {
			[]event{leads(10, 30), owns("alpha", 0, 10, 36), second(leads(32, 50))}, record.Failed, "its lease had expired",
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := run(append([]event{stalling}, test.history...)...)
			v := JudgeBy(r, OneOwner{})[0]
			require.Equal(t, test.want, v.Outcome, v)
			require.Contains(t, v.Evidence, test.says)
		})
	}
}
