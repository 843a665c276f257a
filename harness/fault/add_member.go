package fault

import (
	"context"
	"fmt"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/record"
)

var addMember = define("AddMember", "a new member joins the cluster; ends when it is serving",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Do: func(ctx context.Context) (func(context.Context) error, error) {
				return nil, startAndWait(ctx, w, on.cluster, membershipTimeout(w), func(ctx context.Context) error {
					_, err := on.cluster.AddMember(ctx)
					return err
				})
			},
		}, checkMembershipChange(w, on.cluster, []string{"newcomer"}, nil)
	})

var addLearner = define("AddLearner",
	"a new member joins as a learner: it is in the member list but refuses clients; healing promotes it",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Do: func(ctx context.Context) (undo func(context.Context) error, err error) {
				var promote func(context.Context) error
				err = startAndWait(ctx, w, on.cluster, membershipTimeout(w), func(ctx context.Context) (err error) {
					promote, err = on.cluster.AddLearner(ctx)
					return err
				})
				if err != nil {
					return nil, err
				}
				return func(ctx context.Context) error {
					undoWithRetry(ctx, w, "promotes the learner of "+on.cluster.Name(), func(ctx context.Context) error {
						ctx, cancel := context.WithTimeout(ctx, membershipTimeout(w))
						defer cancel()
						return promote(ctx)
					})
					return nil
				}, nil
			},
		}, checkMembershipChange(w, on.cluster, nil, nil)
	})

// AddLearner adds a new member to the cluster as a learner, and healing promotes it. Until then it refuses watches and linearizable reads,
// with the error "rpc not supported for learner". So a client that takes all endpoints from the member list fails now and then.
func AddLearner(c *harness.Cluster) Fault { return addLearner.onCluster(c) }

// membershipTimeout returns how long a membership change is retried. etcd refuses a change until all members have been connected for five
// seconds. Committing the change may then take one election, and starting the new member may take another.
func membershipTimeout(w *harness.World) time.Duration {
	return 5*time.Second + 2*w.Bounds().Election()
}

// checkMembershipChange returns an error if the cluster has lost its quorum, or would lose it when the given members join and leave.
// Without a quorum, the harness could not find out whether the change was committed.
func checkMembershipChange(w *harness.World, c *cluster.Cluster, joined, left []string) error {
	switch {
	case w.Lost(c.Name(), record.LostQuorum):
		return fmt.Errorf("cluster %s has lost its quorum and cannot change its members", c)
	case !w.QuorumAfter(c.Name(), joined, left):
		return fmt.Errorf("cluster %s would lose its quorum if its members changed", c)
	}
	return nil
}

// AddMember adds a new member to the cluster. The fault ends when the member serves.
func AddMember(c *harness.Cluster) Fault { return addMember.onCluster(c) }
