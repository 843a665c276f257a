package fault

import (
	"context"
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

var failDisk = define("FailDisk",
	"the member's next write to its raft log fails, and etcd exits; healing restarts it with its data",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		plan := planMemberExit(w, on.member)
		plan.Switches = switchesAt(on.member, point.Decision{Kind: point.Fail}, point.WALSave)
		return plan, checkRunning(on.member)
	})

// FailDisk makes a member's next write to its raft log fail with an I/O error. As in production, etcd logs a fatal message and exits.
// Inject blocks until then. An idle member writes nothing and survives, so Inject waits for only a little more than two load intervals.
// Healing repairs the disk and, if the member died, restarts it with its data.
func FailDisk(m harness.Referrer) Fault { return failDisk.onMember(m) }

// planMemberExit returns the plan for a fault that makes a member exit at its next write. The caller adds the failpoints.
func planMemberExit(w *harness.World, m *cluster.Member) harness.Plan {
	return harness.Plan{
		Scope: downScope(m),
		Do: func(ctx context.Context) (func(context.Context) error, error) {
			revive := func(ctx context.Context) error { return reviveIfDead(ctx, w, m) }
			return revive, awaitDeath(ctx, w, m)
		},
	}
}

// awaitDeath blocks until the member has exited, for at most two load intervals plus a margin. Only the end of ctx is an error.
func awaitDeath(ctx context.Context, w *harness.World, m *cluster.Member) error {
	limited, cancel := context.WithTimeout(ctx, 2*w.Timing().Load+w.Bounds().DeliveryTime())
	defer cancel()
	_ = runstate.PollUntil(limited, w.Timing().Observe, m.Died)
	return ctx.Err()
}

// reviveIfDead restarts a member that exited by itself, once it has fully stopped. A member killed by another fault stays down.
func reviveIfDead(ctx context.Context, w *harness.World, m *cluster.Member) error {
	if !m.Died() || !slices.Contains(m.Cluster().Members(), m) {
		return nil
	}
	if err := m.Kill(ctx); err != nil {
		return err
	}
	return restartMember(ctx, w, m)
}
