package fault

import (
	"context"
	"errors"
	"fmt"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
)

var changePassword = define("ChangePassword",
	"the client's password and tokens become invalid: open watches keep working, new ones fail; ends when Apply delivers the new password",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Scope: memberScope(record.Unreachable, on.cluster.Members()...),
			Do: func(ctx context.Context) (func(context.Context) error, error) {
				ctx, cancel := context.WithTimeout(ctx, w.Bounds().LostLeader())
				defer cancel()
				err := on.cluster.ChangePassword(ctx)
				if err != nil && !errors.Is(err, context.Canceled) {
					w.Abort(fmt.Errorf("cannot tell which password the client has in cluster %s: %w", on.cluster, err))
				}
				return nil, err
			},
			Lingers: on.cluster.Outdated,
		}, errors.Join(checkAuth(on.cluster), checkQuorum(w, on.cluster))
	})

// ChangePassword changes the password of the manager's user, as a routine secret rotation does. The manager's requests fail until the next
// Apply gives it the new password. Open watches keep working.
func ChangePassword(c *harness.Cluster) Fault { return changePassword.onCluster(c) }
