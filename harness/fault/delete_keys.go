package fault

import (
	"context"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
	"github.com/stormwatch/stormwatch/harness/record"
)

var deleteKeys = define("DeleteKeys",
	"the client's own keys and locks in the cluster are deleted by hand while its lease stays alive; ends immediately",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Scope: record.Scope{Revokes: true, Harm: faultkind.DeletesKeys},
			Do: func(ctx context.Context) (func(context.Context) error, error) {
				ctx, cancel := context.WithTimeout(ctx, w.Bounds().LostLeader())
				defer cancel()
				return nil, on.cluster.DeleteOwnKeys(ctx)
			},
		}, checkQuorum(w, on.cluster)
	})

// DeleteKeys deletes the managers' own keys and lock keys in a cluster, as an operator might during a cleanup. The leases stay alive, so
// the managers are not notified.
func DeleteKeys(c *harness.Cluster) Fault { return deleteKeys.onCluster(c) }
