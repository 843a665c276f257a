package fault

import (
	"context"
	"errors"

	"github.com/stormwatch/stormwatch/harness"
)

var disableAuth = define("DisableAuth",
	"authentication is turned off and all tokens are lost; healing turns it back on while watches without a token are open",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		change := func(ctx context.Context, to func(context.Context) error) error {
			ctx, cancel := context.WithTimeout(ctx, w.Bounds().LostLeader())
			defer cancel()
			return to(ctx)
		}
		return harness.Plan{
			Do: func(ctx context.Context) (func(context.Context) error, error) {
				undo := func(ctx context.Context) error {
					undoWithRetry(ctx, w, "enables authentication in "+on.cluster.Name(), func(ctx context.Context) error {
						return change(ctx, on.cluster.EnableAuth)
					})
					return nil
				}
				return undo, change(ctx, on.cluster.DisableAuth)
			},
		}, errors.Join(checkAuth(on.cluster), checkQuorum(w, on.cluster))
	})

// DisableAuth turns a cluster's authentication off, and healing turns it back on. A client with a password that connected in between has no
// token, and must notice that it needs one.
func DisableAuth(c *harness.Cluster) Fault { return disableAuth.onCluster(c) }
