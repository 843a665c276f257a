package harness_test

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// The workload retries a lease grant whose response is late, so etcd may create several leases for one grant. The leak check must not blame
// the manager for those extra leases.
func TestWorkloadLeaseIsNotManagerLeak(t *testing.T) {
	grants := 0
	w := counters.Workload()
	w.Programs = func() []harness.Program {
		return []harness.Program{
			{Name: "counter", Run: counters.Count},
			{Name: "lessee", Run: func(ctx context.Context, l *harness.Ledger) error {
				for ctx.Err() == nil {
					if _, err := l.Grant(ctx); err != nil {
						return err
					}
					grants++
					if err := wait(ctx, 5*time.Second); err != nil {
						return err
					}
				}
				return ctx.Err()
			}},
		}
	}
	c := plain()
	c.Workloads = []*harness.Workload{w}
	timing := bound.Production()
	timing.Stay = 0 // ends the run early, before the extra leases have expired
	s := harness.Scenario{Name: "a-test", Clusters: threeMembers, Body: func(w *harness.World) {
		alpha := w.Cluster("alpha")
		// The manager watches a follower, so the fault on the leader does not affect it.
		w.StartManager(harness.WatchOn(alpha.Followers()[0]))
		hang := w.Inject(fault.HangApply(alpha.Leader()))
		w.Sleep(10 * w.Timing().Election)
		hang.Heal()
	}}
	r := harness.Execute(t.Context(), virtual.New(t, 1), s, c, harness.Options{Seed: 1, Timing: &timing})
	require.Equal(t, record.Passed, r.Outcome, r.String())
	require.Greater(t, grants, 1)
}

// A workload program may call Ledger.Get while the leader's disk hangs. Get then retries until a member answers.
func TestLedgerGetRetriesWhileLeaderHangs(t *testing.T) {
	var read []string
	w := counters.Workload()
	w.Programs = func() []harness.Program {
		return []harness.Program{
			{Name: "counter", Run: counters.Count},
			{Name: "reader", Run: func(ctx context.Context, l *harness.Ledger) error {
				if _, found, err := l.Get(ctx, "/own"); found || err != nil {
					return fmt.Errorf("a key that nobody has written: found %v: %w", found, err)
				}
				for i := 0; ctx.Err() == nil; i++ {
					if err := l.Put(ctx, clientv3.OpPut("/own", strconv.Itoa(i))); err != nil {
						return err
					}
					value, _, err := l.Get(ctx, "/own")
					if err != nil {
						return err
					}
					read = append(read, value)
					if err := wait(ctx, time.Second); err != nil {
						return err
					}
				}
				return ctx.Err()
			}},
		}
	}
	c := plain()
	c.Workloads = []*harness.Workload{w}
	s := harness.Scenario{Name: "a-test", Clusters: threeMembers, Body: func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager(harness.WatchOn(alpha.Followers()[0]))
		hang := w.Inject(fault.HangDisk(alpha.Leader()))
		w.Sleep(10 * w.Timing().Election)
		hang.Heal()
	}}
	r := harness.Execute(t.Context(), virtual.New(t, 1), s, c, harness.Options{Seed: 1})
	require.Equal(t, record.Passed, r.Outcome, r.String())
	require.Greater(t, len(read), 10)
	for i, value := range read {
		require.Equal(t, strconv.Itoa(i), value)
	}
}

func TestKeyUndoneByRestoreHasLostNoLease(t *testing.T) {
	testutil.SkipIfShort(t)
	const key, step = "/else/key", 5 * time.Second
	subject := harness.Subject{Kind: "else", Name: "key"}
	var undone, expired error
	c := withWriter(func(ctx context.Context, l *harness.Ledger) error {
		time.Sleep(step) // waits until the scenario has taken its backup
		if err := l.Write(ctx, subject, "v", clientv3.OpPut(key, "v")); err != nil {
			return err
		}
		time.Sleep(2 * step) // waits until the scenario has restored the backup
		undone = l.Write(ctx, subject, "", clientv3.OpDelete(key))

		lease, err := l.Grant(ctx)
		if err != nil {
			return err
		}
		if err := l.Write(ctx, subject, "v", clientv3.OpPut(key, "v", clientv3.WithLease(lease))); err != nil {
			return err
		}
		time.Sleep(l.LeaseTTL() + step)
		expired = l.Write(ctx, subject, "", clientv3.OpDelete(key))
		<-ctx.Done()
		return ctx.Err()
	})
	c.Workloads[0].Facts = func(map[string]string) harness.Facts { return nil }

	execute(t, oneMember, c, func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.Inject(fault.Backup(alpha))
		w.Sleep(2 * step)
		w.Inject(fault.Restore(alpha))
		w.Sleep(bound.Production().LeaseTTL + 3*step)
	})
	require.NoError(t, undone)
	require.ErrorIs(t, expired, harness.ErrLeaseLost)
}
