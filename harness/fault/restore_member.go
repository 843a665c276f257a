package fault

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
)

var restoreMember = define("RestoreMember",
	"the member's disk is rolled back to an image taken moments earlier, as when a single machine is restored; ends when it is serving",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		m := on.member
		others := peers(m)
		if len(others) < 2 {
			return harness.Plan{}, fmt.Errorf("cluster %s needs two other members to remember what %s forgets", m.Cluster(), m)
		}
		return harness.Plan{
			Scope: downScope(m),
			Do: func(ctx context.Context) (func(context.Context) error, error) {
				image, err := whileStopped(ctx, w, m, m.SaveData)
				if err != nil {
					return nil, err
				}
				select {
				case <-time.After(w.Timing().Election): // lets the member acknowledge entries that the image lacks
				case <-ctx.Done():
					return nil, ctx.Err()
				}
				_, err = whileStopped(ctx, w, m, func() (string, error) {
					if err := replaceLeader(w, others); err != nil {
						return "", err
					}
					return "", m.LoadData(image)
				})
				return nil, err
			},
		}, checkRunning(m.Cluster().Members()...)
	})

// whileStopped kills a member, calls do, and restarts the member.
func whileStopped(ctx context.Context, w *harness.World, m *cluster.Member, do func() (string, error)) (string, error) {
	if err := m.Kill(ctx); err != nil {
		return "", err
	}
	done, err := do()
	return done, errors.Join(err, restartMember(ctx, w, m))
}

// replaceLeader moves the leadership to another of these members.
func replaceLeader(w *harness.World, among []*cluster.Member) error {
	leader, err := resolveMember(w, harness.Ref{Cluster: among[0].Cluster().Name(), Member: harness.RoleLeader})
	if err != nil {
		return err
	}
	next := among[0]
	if next == leader {
		next = among[1]
	}
	_, err = w.Begin(MoveLeader(next))
	return err
}

// RestoreMember rolls one member's disk back to an earlier image, as when a single virtual machine is restored. The member forgets entries
// that it had acknowledged. Under the same leader it would crash with "tocommit is out of range [lastIndex]. Was the raft log corrupted,
// truncated, or lost?", so the leadership is moved first. etcd serves no clients until it has caught up.
func RestoreMember(m harness.Referrer) Fault { return restoreMember.onMember(m) }
