package check

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/record"
)

func watchesPods(from, to float64) event {
	return func(r *record.Record) {
		r.Kubernetes.ObjectWatches = append(r.Kubernetes.ObjectWatches, audit.ObjectWatch{
			Cluster: "alpha", Key: "pods", Opened: at(from), Closed: at(to),
		})
	}
}

func TestLeaderReplacesDeadWatches(t *testing.T) {
	type events = []event
	dead := func(r *record.Record) { // The replica's connections die at 20 s, and its failover bound is 10 s.
		r.Faults = append(r.Faults, record.Fault{
			Scope: record.Scope{Manager: 1, Strands: true}, Bound: record.FailoverBound{Recovery: at(10)}, From: at(20), To: -1,
		})
	}
	watch := events{leads(1, 50), watchesPods(2, -1)}
	for name, test := range map[string]struct {
		history, more events
		wantText      string // a part of the failure's evidence, or empty if the check must not fail
	}{
		"fails if the leader never replaces its dead watch": {
			watch, nil, "replica 1 still led 10s after the connection of its watch of pods had died",
		},
		"passes if the leader opens a new watch after 9 s": {watch, events{watchesPods(29, -1)}, ""},
		"fails if the leader opens a new watch only after 11 s": {
			watch, events{watchesPods(31, -1)}, "had not opened a new watch",
		},
		"passes if the watch had ended before the connection died":                {watch[:1], events{watchesPods(2, 19)}, ""},
		"passes if the replica releases its lease instead of opening a new watch": {watch, events{releasesLease(25)}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			v := JudgeBy(run(slices.Concat(events{dead}, test.history, test.more)...), Freshness{})[0]
			require.Equal(t, test.wantText != "", v.Outcome == record.Failed, v)
			require.Contains(t, v.Evidence, test.wantText)
		})
	}
}

func TestReplicaWatchRateIsLimited(t *testing.T) {
	for pause, want := range map[float64]record.Outcome{0.03: record.Failed, 0.25: record.Passed} {
		var history []event
		for when := 10.0; when < 45; when += pause {
			history = append(history, watchesPods(when, when))
		}
		v := JudgeBy(run(history...), Gentleness{})[0]
		require.Equal(t, want, v.Outcome, v)
	}
}
