package fault

import (
	"context"

	"github.com/stormwatch/stormwatch/harness"
)

var backup = define("Backup", "the cluster is backed up for a later Restore; ends when the backup is saved",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Do: func(ctx context.Context) (func(context.Context) error, error) {
				ctx, cancel := context.WithTimeout(ctx, w.Bounds().LostLeader())
				defer cancel()
				return nil, on.cluster.Backup(ctx)
			},
		}, checkQuorum(w, on.cluster)
	})

// Backup saves a backup of a cluster, replacing any earlier one. It changes nothing in the cluster: it is the first half of [Restore].
func Backup(c *harness.Cluster) Fault { return backup.onCluster(c) }
