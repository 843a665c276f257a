package subprocess

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/apiserver"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// replica returns a controller replica whose API server has just started. The workload has one lock, "leader", under the given key prefix.
func replica(t *testing.T, prefix string) (*Program, *runstate.Run) {
	r := runstate.New(t.Context(), "", bound.Outside(), 0)
	t.Cleanup(r.End)
	return &Program{
		Exec: Exec{Command: "controller"}, Run: r, Recorder: r.Recorder, Log: zap.NewNop(), grants: map[string]*grant{},
		Workload: &cluster.Workload{Locks: []cluster.Lock{{Subject: record.Subject{Name: "leader"}, Prefix: prefix}}},
		changed:  make(chan struct{}), History: &apiserver.History{},
	}, r
}

// renewalEntry returns the line that the API server writes to its audit log when a replica renews the named Lease object.
func renewalEntry(lease string) string {
	now := time.Now().UTC().Format(time.RFC3339Nano)
	return fmt.Sprintf(`{"verb":"update","requestReceivedTimestamp":%q,"responseStatus":{"code":200},`+
		`"objectRef":{"apiGroup":"coordination.k8s.io","resource":"leases","namespace":"mine","name":%q},`+
		`"responseObject":{"kind":"Lease","spec":{"holderIdentity":"one","leaseDurationSeconds":15,"renewTime":%[1]q}}}`, now, lease)
}

func TestOwnsSelectsAmongLeaseObjects(t *testing.T) {
	for prefix, want := range map[string][]string{
		"/registry/leases/":              {"mine/operator", "mine/beat"},
		"/registry/leases/mine/operator": {"leader"},
	} {
		p, r := replica(t, prefix)
		for _, lease := range []string{"operator", "operator", "beat"} {
			p.handleAuditLine(nil, renewalEntry(lease))
		}
		require.NoError(t, r.Check())
		var held []string
		for _, o := range r.Recorder.Copy().Owned {
			held = append(held, o.Lock.Name)
		}
		require.Equal(t, want, held)
	}
}

// A write that arrives during or just after a pause of the replica may have been sent before the pause. It is recorded at the start of the
// pause, so that the delay does not count against the replica.
func TestWriteDuringPauseIsBackdated(t *testing.T) {
	p, r := replica(t, "/registry/leases/")
	change := func() time.Duration {
		p.handleAuditLine(nil, fmt.Sprintf(`{"verb":"update","requestReceivedTimestamp":%q,"objectRef":{"resource":"pods"},`+
			`"responseStatus":{"code":200},"responseObject":{"kind":"Pod"}}`,
			time.Now().UTC().Format(time.RFC3339Nano)))
		return runstate.FromRecord(r.Recorder, func(rec *record.Record) time.Duration {
			return rec.Kubernetes.Writes[len(rec.Kubernetes.Writes)-1].At
		})
	}
	p.SetPaused(true)
	pausedAt := r.Elapsed()
	p.SetPaused(false)
	require.InDelta(t, pausedAt, change(), float64(time.Millisecond))
	p.resumedAt = p.resumedAt.Add(-r.Bounds().DeliveryTime())
	require.Greater(t, change(), pausedAt)
}

// Two replicas on one machine may use the same host name as their identity in the Lease object. In separate pods the names would differ, so
// the run ends without a verdict on the controller.
func TestSharedIdentityIsNotJudged(t *testing.T) {
	first, _ := replica(t, "/registry/leases/")
	second, r := replica(t, "/registry/leases/")
	first.Number, second.Number, second.History = 1, 2, first.History
	first.handleAuditLine(nil, renewalEntry("operator"))
	second.handleAuditLine(nil, renewalEntry("operator"))
	require.ErrorContains(t, r.Cause(), `replicas 1 and 2 both hold the lease as "one"`)
}
