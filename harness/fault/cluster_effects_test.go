package fault_test

import (
	"context"
	"fmt"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// clusterEffects covers faults on a cluster as a whole.
func clusterEffects() []effect {
	return []effect{
		{"compacted revisions can be neither read nor watched", func(b *fixture) {
			c := b.client(b.alpha.Leader())
			_, err := b.put(c)
			require.NoError(b.t, err)
			before, err := c.Get(context.Background(), "/test")
			require.NoError(b.t, err)
			_, err = b.put(c)
			require.NoError(b.t, err)
			old := clientv3.WithRev(before.Header.Revision)
			_, err = c.Get(context.Background(), "/test", old)
			require.NoError(b.t, err)
			b.inject(fault.Compact(b.alpha), "Compact(alpha)")
			_, err = c.Get(context.Background(), "/test", old)
			require.ErrorIs(b.t, err, rpctypes.ErrCompacted)
			ctx, cancel := context.WithTimeout(context.Background(), b.limit())
			defer cancel()
			refused := <-c.Watch(ctx, "/test", old)
			require.ErrorIs(b.t, refused.Err(), rpctypes.ErrCompacted)
		}},
		{"Compact succeeds again without a write in between", func(b *fixture) {
			c := b.client(b.alpha.Leader())
			_, err := b.put(c)
			require.NoError(b.t, err)
			before, err := c.Get(context.Background(), "/test")
			require.NoError(b.t, err)

			// Compact three times, because a write of the workload may happen to separate two of the compactions.
			for range 3 {
				b.Inject(fault.Compact(b.alpha))
			}

			_, err = c.Get(context.Background(), "/test", clientv3.WithRev(before.Header.Revision-1))
			require.ErrorIs(b.t, err, rpctypes.ErrCompacted)
		}},
		{"Defragment delays the events of a member and shrinks its database", func(b *fixture) {
			m := b.alpha.Followers()[0]
			c := b.client(b.alpha.Leader())
			before := b.fill(c, m)
			watch := b.openWatch(m)
			takes := 2 * b.Timing().Election
			written := make(chan error, 1)
			seen := make(chan time.Time, 1)
			began := time.Now()
			go func() {
				<-time.After(takes / 4)
				_, err := b.put(c)
				written <- err
			}()
			go func() {
				<-watch.channel
				seen <- time.Now()
			}()
			b.inject(fault.Defragment(m, takes), fmt.Sprintf("Defragment(%s, %v)", m, takes))
			require.GreaterOrEqual(b.t, time.Since(began), takes)
			require.NoError(b.t, <-written)
			require.GreaterOrEqual(b.t, (<-seen).Sub(began), takes, "the member applied the write meanwhile")
			after, _ := b.size(m)
			require.Less(b.t, after, before/2)
		}},
		{"Alarm refuses puts and grants but serves reads and renewals until the heal", func(b *fixture) {
			m := b.alpha.Leader()
			watch := b.openWatch(m)
			granted := b.lease(watch.client)
			alarm := b.inject(fault.Alarm(b.alpha), "Alarm(alpha)")
			_, err := b.put(watch.client)
			require.ErrorIs(b.t, err, rpctypes.ErrNoSpace)
			_, err = watch.client.Grant(context.Background(), granted.TTL)
			require.ErrorIs(b.t, err, rpctypes.ErrNoSpace)
			require.Empty(b.t, b.value(watch.client))
			require.NoError(b.t, b.keepAlive(watch.client, granted.ID))
			watch.requireProgress()
			_, err = b.Begin(fault.Alarm(b.alpha))
			require.EqualError(b.t, err, "cluster alpha already has its alarm on")
			alarm.Heal()
			_, err = b.put(watch.client)
			require.NoError(b.t, err)
			watch.requireEvent()
		}},
		{"an Alarm that is healed without a quorum ends when the quorum returns", func(b *fixture) {
			alarm := b.Inject(fault.Alarm(b.alpha))
			quorum := b.Inject(fault.LoseQuorum(b.alpha))
			alarm.Heal()
			quorum.Heal()
			b.awaitWritable(b.client(b.alpha.Leader()))
		}},
		{"LoseQuorum kills the followers and makes writes fail until the heal", func(b *fixture) {
			leader, followers := b.alpha.Leader(), b.alpha.Followers()
			c := b.client(leader)
			lose := b.inject(fault.LoseQuorum(b.alpha), "LoseQuorum(alpha)")
			require.True(b.t, leader.Status().Up, "followers are killed first")
			for _, m := range followers {
				require.False(b.t, m.Status().Up)
			}
			_, err := b.put(c)
			require.Error(b.t, err)
			b.await(func() bool { return !leader.Status().Leads() }, "it leads nobody and has not noticed")
			lose.Heal()
			b.awaitOneLeader()
			b.awaitWritable(c)
		}},
		{"RollingRestart restarts every member and leaves the cluster writable", func(b *fixture) {
			before := map[*harness.Member]*clientv3.Client{}
			for _, m := range b.alpha.Members() {
				d, err := m.Direct()
				require.NoError(b.t, err)
				before[m] = d.Client
			}
			b.inject(fault.RollingRestart(b.alpha), "RollingRestart(alpha)")
			for _, m := range b.alpha.Members() {
				d, err := m.Direct()
				require.NoError(b.t, err)
				require.NotSame(b.t, before[m], d.Client)
			}
			b.awaitOneLeader()
			b.awaitWritable(b.client(b.alpha.Leader()))
		}},
		{"a restored cluster has the keys, the revision and the leases of its backup", func(b *fixture) {
			ctx := context.Background()
			before := b.client(b.alpha.Leader())
			_, err := before.Put(ctx, "/test", "saved")
			require.NoError(b.t, err)
			saved := b.lease(before)
			_, err = b.Begin(fault.Restore(b.alpha))
			require.EqualError(b.t, err, "cluster alpha has no backup")
			b.inject(fault.Backup(b.alpha), "Backup(alpha)")
			b.alpha.PauseLoad() // otherwise the workload would soon reach the revision from before the restore again
			undone := b.lease(before)
			// Raise the revision by 100, because the workload's lease refreshes keep writing after the restore and must not catch up.
			for range 100 {
				_, err = before.Put(ctx, "/more", "undone")
				require.NoError(b.t, err)
			}
			last, err := before.Put(ctx, "/test", "undone")
			require.NoError(b.t, err)

			down := b.alpha.Followers()[0]
			kill := b.Inject(fault.Kill(down))
			b.inject(fault.Restore(b.alpha), "Restore(alpha)")
			require.True(b.t, down.Status().Up, "a member that was down is started too")
			kill.Heal()
			for _, m := range b.alpha.Members() {
				c := b.client(m)
				got, err := c.Get(ctx, "/test")
				require.NoError(b.t, err)
				require.Less(b.t, got.Header.Revision, last.Header.Revision)
				require.Equal(b.t, "saved", string(got.Kvs[0].Value))
				got, err = c.Get(ctx, "/more")
				require.NoError(b.t, err)
				require.Empty(b.t, got.Kvs)
			}
			c := b.client(b.alpha.Leader())
			require.NoError(b.t, b.keepAlive(c, saved.ID))
			require.ErrorIs(b.t, b.keepAlive(c, undone.ID), rpctypes.ErrLeaseNotFound)
			b.awaitWritable(c)
		}},
		{"each bumped restore undoes writes, raises the revision and cancels old watches", func(b *fixture) {
			ctx := context.Background()
			b.Inject(fault.Backup(b.alpha))
			for range 2 {
				last, err := b.client(b.alpha.Leader()).Put(ctx, "/test", "undone")
				require.NoError(b.t, err)
				b.inject(fault.RestoreBumped(b.alpha), "RestoreBumped(alpha)")
				b.awaitOneLeader()
				c := b.client(b.alpha.Leader())
				got, err := c.Get(ctx, "/test")
				require.NoError(b.t, err)
				require.Empty(b.t, got.Kvs)
				require.Greater(b.t, got.Header.Revision, last.Header.Revision)
				resumed := <-c.Watch(ctx, "/test", clientv3.WithRev(last.Header.Revision+1))
				require.ErrorIs(b.t, resumed.Err(), rpctypes.ErrCompacted)
			}
		}},
		{"Restore gives a member that has rejoined its original ID back", func(b *fixture) {
			m := b.alpha.Followers()[0]
			founding := m.Status().ID
			b.Inject(fault.WipeAndRejoin(m))
			require.NotEqual(b.t, founding, m.Status().ID)
			b.Inject(fault.Backup(b.alpha))
			b.Inject(fault.Restore(b.alpha))
			require.Equal(b.t, founding, m.Status().ID)
			b.awaitOneLeader()
			b.awaitWritable(b.client(m))
			cut := b.Inject(fault.Isolate(m))
			b.await(func() bool { _, err := b.put(b.client(m)); return err != nil }, "its links are not those of the member")
			cut.Heal()
			b.awaitWritable(b.client(m))
		}},
	}
}

// fill overwrites a large value and compacts, so that most of the member's database is free space. It returns the size of the database.
func (fx *fixture) fill(c *clientv3.Client, m *harness.Member) (size int64) {
	fx.t.Helper()
	value := string(make([]byte, 1<<17))
	for range 16 {
		_, err := c.Put(context.Background(), "/fill", value)
		require.NoError(fx.t, err)
	}
	fx.Inject(fault.Compact(fx.alpha))
	// Poll the size, because etcd compacts in the background and commits the result only from time to time.
	fx.await(func() bool {
		var used int64
		size, used = fx.size(m)
		return size > 1<<20 && used < size/2
	}, "the database is not full of holes")
	return size
}

// size is the size of a member's database, and how much of it is in use.
func (fx *fixture) size(m *harness.Member) (size, used int64) {
	fx.t.Helper()
	d, err := m.Direct()
	require.NoError(fx.t, err)
	s, err := d.Client.Status(context.Background(), m.Endpoint())
	require.NoError(fx.t, err)
	return s.DbSize, s.DbSizeInUse
}
