package program

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// replica returns a replica whose API server has just started, with a thing that it may own.
func replica(t *testing.T, prefix string) (*Program, *run.Run) {
	r := run.New(t.Context(), "", bound.Outside(), 0)
	t.Cleanup(r.End)
	return &Program{
		Exec: Exec{Command: "controller"}, Run: r, Recorder: r.Recorder, Log: zap.NewNop(), grants: map[string]*grant{},
		Workload: &cluster.Workload{Things: []cluster.Thing{{Subject: record.Subject{Name: "leader"}, Prefix: prefix}}},
		changed:  make(chan struct{}), Holders: &sync.Map{},
	}, r
}

// renews is what the API server notes when the replica holds a Lease object.
func renews(lease string) string {
	now := time.Now().UTC().Format(time.RFC3339Nano)
	return fmt.Sprintf(`{"verb":"update","requestReceivedTimestamp":%q,"responseStatus":{"code":200},`+
		`"objectRef":{"apiGroup":"coordination.k8s.io","resource":"leases","namespace":"mine","name":%q},`+
		`"responseObject":{"kind":"Lease","spec":{"holderIdentity":"one","leaseDurationSeconds":15,"renewTime":%[1]q}}}`, now, lease)
}

func TestOnlyAControllerWithSeveralLeasesMustNameTheOneByWhichItLeads(t *testing.T) {
	for prefix, want := range map[string]string{
		"/registry/leases/": "the controller holds the Lease objects mine/operator and mine/beat: name the one that elects its leader " +
			"with --owns leader=lease:NAMESPACE/NAME",
		"/registry/leases/mine/operator": "",
	} {
		p, r := replica(t, prefix)
		p.noted(renews("operator"))
		p.noted(renews("operator"))
		require.NoError(t, r.Check())
		p.noted(renews("beat"))
		if err := r.Check(); want == "" {
			require.NoError(t, err)
		} else {
			require.EqualError(t, r.Cause(), want)
		}
		r.Recorder.Look(func(rec *record.Record) { require.Len(t, rec.Owned, 1) })
	}
}

// So a delayed write does not count against the replica.
func TestWhatWaitsWhileAnAPIServerStandsStillWasSentBefore(t *testing.T) {
	p, r := replica(t, "/registry/leases/")
	change := func() time.Duration {
		p.noted(fmt.Sprintf(`{"verb":"update","requestReceivedTimestamp":%q,"objectRef":{},"responseStatus":{"code":200}}`,
			time.Now().UTC().Format(time.RFC3339Nano)))
		return run.Look(r.Recorder, func(rec *record.Record) time.Duration { return rec.Deeds[len(rec.Deeds)-1].At })
	}
	p.StandsStill(true)
	stood := r.Elapsed()
	p.StandsStill(false)
	require.InDelta(t, stood, change(), float64(time.Millisecond))
	p.goesOn = p.goesOn.Add(-r.Bounds().Calm())
	require.Greater(t, change(), stood)
}

// In pods their host names would differ, so this is not the controller's mistake.
func TestReplicasWithTheSameIdentityAreNotJudged(t *testing.T) {
	first, _ := replica(t, "/registry/leases/")
	second, r := replica(t, "/registry/leases/")
	first.Number, second.Number, second.Holders = 1, 2, first.Holders
	first.noted(renews("operator"))
	second.noted(renews("operator"))
	require.ErrorContains(t, r.Cause(), `replicas 1 and 2 both hold the lease as "one"`)
}
