package scenarios_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

// A manager that is closed while no member answers cannot revoke its lease, and leaves it to expire. A leader that is elected afterwards
// extends the lease to its TTL plus an election timeout. The longer life of the lease must not count as a leak.
func TestLeaseExtendedByElectionIsNotLeak(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	s := harness.Scenario{
		Name: "closed-before-an-election", Clusters: []harness.Spec{{Name: "alpha", Members: 3}},
		Body: func(w *harness.World) {
			alpha := w.Cluster("alpha")
			leader := alpha.Leader()
			w.StartManager(harness.WatchOn(leader))
			w.Sleep(10 * time.Second)
			w.Inject(fault.Reset(leader))
			for _, m := range alpha.Followers() {
				w.Inject(fault.Kill(m))
			}
			w.Sleep(4 * w.Timing().Election)
			w.CloseManager()
		},
	}
	harness.Run(t, virtual.New(t, 1), s, scenarios.Reference(), harness.Options{Seed: 1})
}

func TestOldFaultExcusesNoLaterLease(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	neverRevokes := harness.NewClient("session", func(ctx context.Context, client *clientv3.Client) error {
		session, err := concurrency.NewSession(client, concurrency.WithTTL(10))
		if err != nil {
			return err
		}
		_, _ = client.Put(ctx, "/session", "", clientv3.WithLease(session.Lease()))
		<-ctx.Done()
		return nil
	}, harness.Keys(nil))

	const excusedRemoval = "cluster beta 3; 5s for 2s SlowDisk(beta/m2, 1ms); 6s Apply(alpha); "
	for steps, want := range map[string]string{
		"60s Close()": "after Close",
		"10s Apply(alpha, beta); 60s Apply(alpha)": "after a reload removed beta",
	} {
		require.Contains(t, runFollower(t, neverRevokes, excusedRemoval+steps).String(), want)
	}
}
