package fault

import (
	"context"

	"github.com/stormwatch/stormwatch/harness"
)

var upgrade = define("Upgrade", "the members are killed and restarted one by one with another version of etcd; needs the process engine",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return rollingRestartPlan(w, "Upgrade", on.cluster, func(ctx context.Context) error { return on.cluster.Upgrade(ctx, on.version) })
	})

// Upgrade restarts all members of a cluster as [RollingRestart] does, each with another version of etcd, such as "3.6.17". The version must
// already be built, and etcd must support the move: to the next or previous minor version, or to another patch release. [harness.Next] is
// the next minor version.
//
// Like [Restart], it kills each member, and does not model the graceful stop after SIGTERM.
func Upgrade(c *harness.Cluster, version string) Fault {
	return Fault{upgrade, arguments{cluster: c.Name(), version: version}}
}
