package fault

import (
	"context"
	"errors"
	"fmt"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
)

var expireTokens = define("ExpireTokens",
	"the client's auth tokens expire, but its password stays valid; ends immediately",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Do: func(ctx context.Context) (func(context.Context) error, error) {
				ctx, cancel := context.WithTimeout(ctx, w.Bounds().LostLeader())
				defer cancel()
				return nil, on.cluster.ExpireTokens(ctx)
			},
		}, errors.Join(checkAuth(on.cluster), checkQuorum(w, on.cluster))
	})

// ExpireTokens invalidates all of the manager's tokens on all members at once, as when a token goes unused for its TTL or the members lose
// their tokens. Open watches keep working. A request with an old token is refused, as is a new watch on a stream opened with one.
func ExpireTokens(c *harness.Cluster) Fault { return expireTokens.onCluster(c) }

// checkAuth returns an error if a cluster has no users.
func checkAuth(c *cluster.Cluster) error {
	if !c.Auth() {
		return fmt.Errorf("cluster %s has no users", c)
	}
	return nil
}
