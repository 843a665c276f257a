package fault

import (
	"context"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/record"
)

var alarm = define("Alarm", "the cluster's no-space alarm is raised, so it refuses writes and new leases; healing disarms it",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		if w.Lost(on.cluster.Name(), record.LostWrites) {
			return harness.Plan{}, fmt.Errorf("cluster %s already has its alarm on", on.cluster)
		}
		return harness.Plan{
			Scope: record.Scope{ReadOnly: true},
			Do: func(ctx context.Context) (func(context.Context) error, error) {
				a := noSpaceAlarm{w, on.cluster, uint64(w.Elapsed()) + 1}
				tries, err := a.set(ctx, pb.AlarmRequest_ACTIVATE)
				return func(ctx context.Context) error {
					undoWithRetry(ctx, w, "disarms the alarm of "+on.cluster.Name(), a.disarm)
					if tries > 1 {
						w.Go(a.keepDisarmed)
					}
					return nil
				}, err
			},
		}, checkQuorum(w, on.cluster)
	})

// Alarm raises a cluster's no-space alarm, as etcd does when a member's database reaches its quota. Writes and new leases are refused until
// the alarm is disarmed; reads, watches and existing leases keep working.
func Alarm(c *harness.Cluster) Fault { return alarm.onCluster(c) }

// noSpaceAlarm is a no-space alarm of a cluster.
type noSpaceAlarm struct {
	world   *harness.World
	cluster *cluster.Cluster
	// id is the member id in the alarm. It is unique to this alarm and belongs to no real member, so the alarm survives member removals.
	id uint64
}

// set raises or disarms the alarm. It retries until the cluster has done so or a timeout expires, and returns the number of attempts.
func (a noSpaceAlarm) set(ctx context.Context, action pb.AlarmRequest_AlarmAction) (tries int, err error) {
	ctx, cancel := context.WithTimeout(ctx, a.world.Bounds().LostLeader())
	defer cancel()
	err = a.cluster.Do(ctx, func(ctx context.Context, d harness.Direct) error {
		tries++
		_, err := d.Maintenance.Alarm(ctx, &pb.AlarmRequest{Action: action, MemberID: a.id, Alarm: pb.AlarmType_NOSPACE})
		return err
	})
	return tries, err
}

func (a noSpaceAlarm) disarm(ctx context.Context) error {
	_, err := a.set(ctx, pb.AlarmRequest_DEACTIVATE)
	return err
}

// disarmAll disarms every alarm of a cluster.
func disarmAll(ctx context.Context, w *harness.World, c *cluster.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, w.Bounds().LostLeader())
	defer cancel()
	return c.Do(ctx, func(ctx context.Context, d harness.Direct) error {
		_, err := d.AlarmDisarm(ctx, &clientv3.AlarmMember{})
		return err
	})
}

// keepDisarmed keeps disarming the alarm until ctx ends. If raising the alarm took several requests, one of them may still be applied after
// the heal, for example when a frozen member resumes and forwards it.
func (a noSpaceAlarm) keepDisarmed(ctx context.Context) {
	ticker := time.NewTicker(a.world.Timing().Load)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			_ = a.disarm(ctx) // the next round tries again
		case <-ctx.Done():
			return
		}
	}
}
