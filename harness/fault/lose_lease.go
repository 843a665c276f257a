package fault

import (
	"context"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/inject/trap"
	"github.com/stormwatch/stormwatch/harness/record"
)

var loseLease = define("LoseLease", "the client's leases in the cluster are revoked and their keys deleted; ends immediately",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Scope: record.Scope{Revokes: true},
			Do: func(ctx context.Context) (func(context.Context) error, error) {
				ctx, cancel := context.WithTimeout(ctx, w.Bounds().LostLeader())
				defer cancel()

				trap.RecordLeaseLoss(on.cluster)
				return nil, on.cluster.LoseLeases(ctx)
			},
		}, checkQuorum(w, on.cluster)
	})

// LoseLease revokes all leases in the cluster except the workload's, which deletes their keys. It is as if a lease had expired while its
// owner was paused. The owner is not notified.
func LoseLease(c *harness.Cluster) Fault { return loseLease.onCluster(c) }
