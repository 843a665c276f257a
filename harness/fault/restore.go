package fault

import (
	"context"
	"errors"
	"fmt"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/record"
)

var restore = define("Restore",
	"all members are killed and restarted from the last Backup, so the revision goes backwards; ends when they are serving",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return restorePlan(w, "Restore", on.cluster, on.cluster.Restore), on.cluster.Restorable()
	})

// restorePlan returns the plan that kills all members of a cluster, and calls load to restart them from the backup.
func restorePlan(w *harness.World, name string, c *cluster.Cluster, load func(context.Context) error) harness.Plan {
	return harness.Plan{
		Scope: record.Scope{Revokes: true}, // leases that are not in the backup are lost
		Do: func(ctx context.Context) (func(context.Context) error, error) {
			var kills []*harness.Injection
			endKills := func(context.Context) error {
				var errs []error
				for _, k := range kills {
					errs = append(errs, k.End()) // the restore has restarted the members, so this only records the end
				}
				return errors.Join(errs...)
			}
			for _, m := range c.Members() {
				if !m.Status().Up {
					continue
				}
				kill, err := w.Begin(step{Kill(m), name})
				if err != nil {
					return endKills, err
				}
				kills = append(kills, kill)
			}
			err := startAndWait(ctx, w, c, 2*w.Bounds().Election(), load)
			if err != nil && !errors.Is(err, context.Canceled) {
				w.Abort(fmt.Errorf("cannot tell what data cluster %s has: %w", c, err))
			}
			if err == nil && !w.Lost(c.Name(), record.LostWrites) {
				undoWithRetry(ctx, w, "disarms the alarms that came back with the backup of "+c.Name(),
					func(ctx context.Context) error {
						return disarmAll(ctx, w, c)
					})
			}
			return endKills, err
		},
	}
}

// Restore stops all members of a cluster, replaces their data with the last [Backup] and starts them, including any that were down, as an
// operator does after a disaster. Commits since the backup are lost, and the revision goes backwards. The cluster keeps its initial token,
// so the cluster and its founding members get their old ids back. Each kill is recorded as a separate fault.
//
// Restore and [RestoreBumped] start the killed members, which ends [Kill] and [LoseQuorum]. A restore also brings back the alarms and the
// authentication setting of its backup. It can therefore undo [Alarm] or [DisableAuth], although the transcript shows these faults until
// they are healed.
func Restore(c *harness.Cluster) Fault { return restore.onCluster(c) }
