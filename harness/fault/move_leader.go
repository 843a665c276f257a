package fault

import (
	"context"
	"fmt"

	"github.com/stormwatch/stormwatch/harness"
)

var moveLeader = define("MoveLeader", "the cluster's leader transfers its leadership to the member; there is nothing to heal",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		if err := checkRunning(on.member); err != nil {
			return harness.Plan{}, err
		}
		leader, err := resolveMember(w, harness.Ref{Cluster: on.member.Cluster().Name(), Member: harness.RoleLeader})
		if err != nil {
			return harness.Plan{}, err
		}
		if leader == on.member {
			return harness.Plan{}, fmt.Errorf("%s is already the leader", leader)
		}
		return harness.Plan{
			Scope: memberScope(0, leader, on.member),
			Do: func(ctx context.Context) (func(context.Context) error, error) {
				ctx, cancel := context.WithTimeout(ctx, w.Bounds().Election())
				defer cancel()
				from, err := leader.Direct()
				if err != nil {
					return nil, err
				}
				if _, err := from.MoveLeader(ctx, on.member.Status().ID); err != nil {
					return nil, fmt.Errorf("from %s: %w", leader, err)
				}
				return nil, nil
			},
		}, nil
	})

// MoveLeader makes a cluster's leader transfer its leadership to a member. There is nothing to heal: the new leader stays.
func MoveLeader(to harness.Referrer) Fault { return moveLeader.onMember(to) }
