package fault

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/stormwatch/stormwatch/harness"
)

var compact = define("Compact", "the cluster's history is compacted up to now: no watch can start at an older revision; ends immediately",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Do: func(ctx context.Context) (func(context.Context) error, error) {
				ctx, cancel := context.WithTimeout(ctx, w.Bounds().LostLeader())
				defer cancel()
				return nil, on.cluster.Do(ctx, func(ctx context.Context, d harness.Direct) error {
					now, err := d.Get(ctx, "/") // the key does not matter, since only the revision is used
					if err != nil {
						return fmt.Errorf("read the revision: %w", err)
					}
					_, err = d.Compact(ctx, now.Header.Revision)
					if errors.Is(rpctypes.Error(err), rpctypes.ErrCompacted) { // there was no write since the last compaction
						return nil
					}
					return err
				})
			},
		}, checkQuorum(w, on.cluster)
	})

// Compact compacts the history of a cluster up to its current revision. etcd cancels a watch that resumes at an older revision, or that has
// not yet delivered older events. If the history is already compacted, nothing happens.
func Compact(c *harness.Cluster) Fault { return compact.onCluster(c) }
