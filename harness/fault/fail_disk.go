package fault

import (
	"context"
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/point"
)

var failDisk = define("FailDisk",
	"the member's next write to its raft log fails, and etcd exits; healing restarts it with its data",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		plan := planMemberExit(w, on.member)
		plan.Switches = switchesAt(on.member, point.Decision{Kind: point.Fail}, point.WALSave)
		return plan, checkRunning(on.member)
	})

// FailDisk makes a member's next write to its raft log fail with an I/O error. As in production, etcd logs a fatal message and exits.
// Inject blocks until then, or until the load would have caused two writes, since an idle member notices nothing. Healing repairs the disk
// and, if the member died, restarts it with its data.
func FailDisk(m harness.Referrer) Fault { return failDisk.onMember(m) }

// planMemberExit returns the plan, without its switches, of a fault that makes a member exit at a write.
func planMemberExit(w *harness.World, m *harness.Member) harness.Plan {
	return harness.Plan{
		Scope: downScope(m),
		Do: func(ctx context.Context) (func(context.Context) error, error) {
			revive := func(ctx context.Context) error { return reviveIfDead(ctx, w, m) }
			return revive, awaitDeath(ctx, w, m)
		},
	}
}

// awaitDeath blocks until the member has exited, for at most two load intervals.
func awaitDeath(ctx context.Context, w *harness.World, m *harness.Member) error {
	limited, cancel := context.WithTimeout(ctx, 2*w.Timing().Load+w.Bounds().Calm())
	defer cancel()
	_ = run.PollUntil(limited, w.Timing().Observe, m.Died)
	return ctx.Err()
}

// reviveIfDead restarts a member that exited by itself, once it has fully stopped. A member killed by another fault stays down.
func reviveIfDead(ctx context.Context, w *harness.World, m *harness.Member) error {
	if !m.Died() || !slices.Contains(m.Cluster().Members(), m) {
		return nil
	}
	if err := m.Kill(ctx); err != nil {
		return err
	}
	return restartMember(ctx, w, m)
}
