package diagnosis

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Each row has two controllers that break the same rule at 30 s. The first has the bug that the diagnosis describes. The second, its
// neighbour, fails for another reason and must not get that diagnosis. The diagnoses deleted-in-use, failed-for-good and
// forgotten-finalizer have no row, because a controller without those bugs does not break their rules.
func TestControllerDiagnosesSpareTheirNeighbours(t *testing.T) {
	type history func(*record.Record, *record.Verdict)
	objectWrites := func(all ...audit.Write) history {
		return func(r *record.Record, _ *record.Verdict) { r.Kubernetes.Writes = all }
	}
	child := func(name string, at int) audit.Write {
		return audit.Write{Did: audit.Created, Resource: "secrets", Name: name, UID: name, Owner: "parent", Done: second(at)}
	}
	// In this history, the replica's lease expires or is released at 20 s, and the replica writes from 30 s until the time last.
	writes := func(released bool, last int) history {
		return func(r *record.Record, v *record.Verdict) {
			lease := record.Ownership{Cluster: "alpha", Lock: record.Subject{Name: "leader"}, To: -1, Until: second(20), Granted: true}
			if released {
				lease.To, lease.Until = second(20), second(28)
			}
			r.Owned = []record.Ownership{lease}
			suspended := record.Scope{Cluster: "alpha", Harm: faultkind.SuspendsClient}
			r.Faults = []record.Fault{{From: second(10), To: second(30), Scope: suspended}}
			v.Violations = []record.Violation{{Cluster: "alpha", Lock: "leader", Managers: []int{1}, From: second(30), To: second(last)}}
		}
	}
	// In this history, the lease of replica 2 expires at 20 s, and replica 2 releases it at the given time. Replica 1 takes the lease at 22
	// s, and replica 2 takes it again at 30 s.
	releases := func(at int) history {
		return func(r *record.Record, v *record.Verdict) {
			lease := func(from, to, until int) record.Ownership {
				return record.Ownership{
					Cluster: "alpha", Lock: record.Subject{Name: "leader"}, From: second(from), To: second(to), Until: second(until),
					Granted: true,
				}
			}
			r.Owned, r.Others[0].Owned = []record.Ownership{lease(22, -1, 38)}, []record.Ownership{lease(1, at, 20), lease(30, -1, 60)}
			v.Violations = []record.Violation{{Cluster: "alpha", Lock: "leader", Managers: []int{1, 2}, From: second(30), To: second(38)}}
		}
	}
	parent := audit.Write{Did: audit.Created, UID: "parent", Foreign: true, Done: second(30)}
	for _, c := range []struct {
		diagnosis, rule, why string
		bug, neighbour       history
	}{
		{rule.SuspendedLeader, rule.SuspendedLeader, "one write had passed its fence", writes(false, 38), writes(false, 30)},
		{"early-release", rule.WithoutLease, "its lease expired", writes(true, 38), writes(false, 38)},
		{"late-release", rule.TwoOwners, "it released the lease before the takeover", releases(24), releases(21)},
		{"lock-held-too-long", rule.WithoutLease, "it released its lease", writes(false, 38), writes(true, 38)},
		{
			"duplicate-child", rule.Duplicate, "its first child was deleted unseen",
			objectWrites(child("a", 20), child("b", 30)), objectWrites(child("a", 20), child("a", 30)),
		},
		{"unfinished-object", rule.Unfinished, "it never saw the parent", objectWrites(parent, child("a", 31)), objectWrites(parent)},
		{
			"undone-write", rule.Undone, "it read the object again",
			objectWrites(audit.Write{Undoes: "data", Done: second(30)}),
			objectWrites(audit.Write{Undoes: "data", Done: second(30), Checked: true}),
		},
	} {
		diagnose := func(h history) string {
			r := newTwoInstances().first
			r.Kubernetes.IsReplica = true
			verdicts := []record.Verdict{{Outcome: record.Failed, Rule: c.rule, Cluster: "alpha", At: second(30), Evidence: "wrong"}}
			h(r, &verdicts[0])
			Apply(r, verdicts)
			return verdicts[0].Diagnosis
		}
		t.Run("not "+c.diagnosis+" if "+c.why, func(t *testing.T) {
			require.Equal(t, c.diagnosis, diagnose(c.bug))
			require.NotEqual(t, c.diagnosis, diagnose(c.neighbour))
		})
	}
}
