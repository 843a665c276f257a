package trap

import (
	"context"
	"errors"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/inject/rpc"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
)

// grant is recorded as the request that a lease fault has hit, because the client must repeat LeaseGrant to recover.
var grant = request.Kind{Method: "LeaseGrant"}

// LoseLeaseBeforeWrite revokes the lease that a write uses, and then passes the write on to etcd. It ignores writes without a lease.
func (t *Trap) LoseLeaseBeforeWrite() {
	healed := t.untilHealed()
	hasLease := func(c rpc.Call) bool { return c.Lease != 0 }

	t.catchIf(hasLease, t.Kind.Phrase()+" with a lease", func(c rpc.Call) (any, error) {
		t.recordHit(grant, "etcd revoked the lease just before one %s", c.Phrase())

		err := t.Cluster.Do(healed, func(ctx context.Context, d engine.Direct) error {
			return cluster.Revoke(ctx, t.Cluster, d, clientv3.LeaseID(c.Lease))
		})
		if err != nil && !errors.Is(err, cluster.ErrLeaseLost) {
			t.recordUntested("revoke the lease: %v", err)
		}

		return c.Apply(c.Context)
	})
}

// RecordLeaseLoss records in the trial that the fault LoseLease has happened. That fault needs no trap, since it does not wait for a
// request. Outside a trial, RecordLeaseLoss does nothing.
func RecordLeaseLoss(c *cluster.Cluster) {
	r := cluster.Requests(c).Run
	hit := trial.Hit{Event: "etcd revoked its leases", Kind: grant, HitAt: r.Elapsed()}
	var owners []int
	for _, lease := range cluster.Requests(c).Leases() {
		owners = append(owners, lease.Manager)
	}

	r.Recorder.UpdateTrial(func(t *trial.Record) {
		t.Hit = hit
		t.WithoutLease, t.LeasesLostAt = owners, hit.HitAt
	})
}
