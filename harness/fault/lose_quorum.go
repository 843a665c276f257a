package fault

import (
	"context"
	"errors"
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
)

var loseQuorum = define("LoseQuorum", "members are killed, followers first, until the cluster has no quorum; healing restarts them",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		plan := harness.Plan{
			Do: func(context.Context) (func(context.Context) error, error) {
				var kills []*harness.Injection
				restart := func(context.Context) error {
					var errs []error
					for _, k := range slices.Backward(kills) {
						errs = append(errs, k.End())
					}
					return errors.Join(errs...)
				}
				for _, m := range quorumVictims(on.cluster) {
					kill, err := w.Begin(step{Kill(m), "LoseQuorum"})
					if err != nil {
						return restart, err
					}
					kills = append(kills, kill)
				}
				return restart, nil
			},
		}
		restores := cluster.Restores(on.cluster)
		plan.IsOver = func() bool { return cluster.Restores(on.cluster) != restores }
		return plan, checkQuorum(w, on.cluster)
	})

// LoseQuorum kills just enough members to leave a cluster without a majority. It kills followers first, so the leader is left behind and
// keeps leading until it notices. Healing restarts them in reverse order. Each kill is recorded as a separate fault.
func LoseQuorum(c *harness.Cluster) Fault { return loseQuorum.onCluster(c) }

// quorumVictims returns the running members that must be killed for the cluster to lose its majority, followers first. It does not count on
// members that are already down, because their faults may be healed first.
func quorumVictims(c *cluster.Cluster) []*cluster.Member {
	all := c.Members()
	var leaders, others []*cluster.Member
	for _, m := range all {
		switch {
		case !m.Status().Up:
		case m.Leads():
			leaders = append(leaders, m)
		default:
			others = append(others, m)
		}
	}
	running := append(others, leaders...)
	return running[:min(len(running), len(all)-len(all)/2)]
}
