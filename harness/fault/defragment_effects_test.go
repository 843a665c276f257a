package fault_test

import (
	"cmp"
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/process"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// defragmentEffects checks that Defragment imitates what etcd 3.7.4 does during a long defragmentation. To make a defragmentation of a real
// etcd last long, delay its last step, which renames the database file:
//
//	strace -f -P DATA/member/snap/db -e inject=renameat:delay_enter=20s etcd ...
func defragmentEffects() []effect {
	return []effect{
		{"Defragment blocks every request that needs the database even on an idle member", func(b *fixture) {
			m := b.alpha.Followers()[0]
			watch := b.openWatch(m)
			c := b.client(m)
			other := b.client(b.alpha.Leader())
			maintenance := pb.NewMaintenanceClient(c.ActiveConnection())
			ctx, cancel := context.WithTimeout(context.Background(), b.awaitTimeout())
			defer cancel()
			lease, err := c.Grant(ctx, 600)
			require.NoError(b.t, err)
			b.stopWrites()

			b.defragmentDuring(m, []timedCall{
				{"a linearizable read waits", waits, func() error { return errorOf(c.Get(ctx, "/test")) }},
				{"a serializable read waits", waits, func() error { return errorOf(c.Get(ctx, "/test", clientv3.WithSerializable())) }},
				{"a lease renewal waits", waits, func() error { return errorOf(c.KeepAliveOnce(ctx, lease.ID)) }},
				{"TimeToLive waits", waits, func() error { return errorOf(c.TimeToLive(ctx, lease.ID)) }},
				{"listing the leases waits", waits, func() error { return errorOf(c.Leases(ctx)) }},
				{"Status waits", waits, func() error { return errorOf(maintenance.Status(ctx, &pb.StatusRequest{})) }},
				{"HashKV waits", waits, func() error { return errorOf(maintenance.HashKV(ctx, &pb.HashKVRequest{})) }},
				{"creating a watch waits", waits, func() error {
					return awaitResponse(ctx, c.Watch(ctx, "/test", clientv3.WithCreatedNotify()))
				}},
				{"a progress request waits", waits, func() error {
					if err := watch.client.RequestProgress(watch.ctx); err != nil {
						return err
					}
					return awaitResponse(ctx, watch.channel)
				}},
				{"a serializable MemberList does not wait", proceeds, func() error {
					return errorOf(c.MemberList(ctx, clientv3.WithSerializable()))
				}},
				{"a read at another member does not wait", proceeds, func() error { return errorOf(other.Get(ctx, "/test")) }},
				{"a renewal at another member does not wait", proceeds, func() error {
					return errorOf(other.KeepAliveOnce(ctx, lease.ID))
				}},
			})
		}},
		{"a defragmentation lets the other members commit a transaction", func(b *fixture) {
			m := b.alpha.Leader()
			c := b.client(m)
			watch := b.openWatch(b.alpha.Followers()[0])
			ctx, cancel := context.WithTimeout(context.Background(), b.awaitTimeout())
			defer cancel()

			b.defragmentDuring(m, []timedCall{
				{"the response to a transaction waits", waits, func() error {
					return errorOf(c.Txn(ctx).Then(clientv3.OpPut("/test", "v")).Commit())
				}},
				{"the event of the transaction reaches another member without waiting", proceeds, func() error {
					return awaitResponse(ctx, watch.channel)
				}},
			})
		}},
	}
}

func TestDefragmentEffectsOnProcesses(t *testing.T) {
	testutil.SkipUnlessProcesses(t)
	for _, e := range defragmentEffects() {
		t.Run(e.name, func(t *testing.T) {
			runEffect(t, process.New(t, "3.5.21"), effectCase{effect: e, cluster: harness.Spec{Name: "alpha", Members: 3}})
		})
	}
}

// timedCall is a call that must succeed, either during a defragmentation or only after it.
type timedCall struct {
	name  string
	waits bool
	do    func() error
}

const (
	waits    = true
	proceeds = false
)

// defragmentDuring defragments a member, starts all calls halfway through, and checks when they return.
func (fx *fixture) defragmentDuring(m *harness.Member, calls []timedCall) {
	takes := 2 * fx.limit()
	end := time.Now().Add(takes)
	errs := make([]error, len(calls))
	waited := make([]bool, len(calls))

	var wg sync.WaitGroup
	for i, call := range calls {
		wg.Go(func() {
			time.Sleep(takes / 2)
			errs[i] = call.do()
			waited[i] = !time.Now().Before(end)
		})
	}
	_, err := fx.Begin(fault.Defragment(m, takes))
	wg.Wait()
	require.NoError(fx.t, err)

	for i, call := range calls {
		require.NoError(fx.t, errs[i], call.name)
		require.Equal(fx.t, call.waits, waited[i], "whether the call waited: %s", call.name)
	}
}

func awaitResponse(ctx context.Context, watch clientv3.WatchChan) error {
	select {
	case r := <-watch:
		return cmp.Or(r.Err(), ctx.Err())
	case <-ctx.Done():
		return ctx.Err()
	}
}

func errorOf[T any](_ T, err error) error { return err }
