package fault

import (
	"context"
	"fmt"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
)

var rollingRestart = define("RollingRestart",
	"the members are killed and restarted one by one, each once the previous one is serving; ends when the last is serving",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return rollingRestartPlan(w, "RollingRestart", on.cluster, func(context.Context) error { return nil })
	})

// rollingRestartPlan returns the plan that calls prepare and then restarts the members of a cluster one after another.
func rollingRestartPlan(w *harness.World, name string, c *cluster.Cluster, prepare func(context.Context) error) (harness.Plan, error) {
	return harness.Plan{
		Do: func(ctx context.Context) (func(context.Context) error, error) {
			if err := prepare(ctx); err != nil {
				return nil, err
			}
			for _, m := range c.Members() {
				// Each restart is a separate fault, so that its effects are recorded for as long as it lasts.
				if _, err := w.Begin(step{Restart(m), name}); err != nil {
					return nil, err
				}
				if !m.Status().Up {
					return nil, fmt.Errorf("%s did not come back, so no more members are restarted", m)
				}
				if _, err := w.Resolve(harness.Ref{Cluster: c.Name(), Member: harness.RoleLeader}); err != nil {
					return nil, err
				}
			}
			return nil, nil
		},
	}, checkRunning(c.Members()...)
}

// RollingRestart restarts all members of a cluster, one after another, as an upgrade does. The next member is restarted as soon as the
// previous one is serving and the cluster has a leader. Each restart is recorded as a separate fault.
//
// Like [Restart], it kills each member, and does not model the graceful stop after SIGTERM.
func RollingRestart(c *harness.Cluster) Fault { return rollingRestart.onCluster(c) }
