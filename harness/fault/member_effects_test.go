package fault_test

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
)

// memberEffects covers faults on whole members.
func memberEffects() []effect {
	return []effect{
		{"a killed leader is replaced and comes back", func(b *fixture) {
			m := b.alpha.Leader()
			kill := b.inject(fault.Kill(m), fmt.Sprintf("Kill(%s)", m))
			require.False(b.t, m.Status().Up)
			b.await(func() bool { return b.alpha.Leader() != m }, "no other leader")
			kill.Heal()
			require.True(b.t, m.Status().Up)
			b.awaitOneLeader()
		}},
		{"Restart starts a new server that keeps the ID of the member", func(b *fixture) {
			m := b.alpha.Leader()
			id := m.Status().ID
			before, err := m.Direct()
			require.NoError(b.t, err)
			b.inject(fault.Restart(m), fmt.Sprintf("Restart(%s)", m))
			require.True(b.t, m.Status().Up)
			require.Equal(b.t, id, m.Status().ID)
			after, err := m.Direct()
			require.NoError(b.t, err)
			require.NotSame(b.t, before.Client, after.Client)
			b.awaitOneLeader()
		}},
		{"MoveLeader makes the chosen follower the leader", func(b *fixture) {
			to := b.alpha.Followers()[1]
			b.inject(fault.MoveLeader(to), fmt.Sprintf("MoveLeader(%s)", to))
			b.awaitOneLeader()
			require.Equal(b.t, to, b.alpha.Leader())
		}},
		{"a member that lost its disk comes back under its name with another id and all data", func(b *fixture) {
			m := b.alpha.Leader()
			before, id, endpoint := b.client(m), m.Status().ID, m.Endpoint()
			_, err := b.put(before)
			require.NoError(b.t, err)
			b.inject(fault.WipeAndRejoin(m), fmt.Sprintf("WipeAndRejoin(%s)", m))
			require.True(b.t, m.Status().Up)
			require.NotEqual(b.t, id, m.Status().ID)
			require.Equal(b.t, endpoint, m.Endpoint())
			require.Contains(b.t, b.alpha.Members(), m)
			b.awaitOneLeader()
			// A client from before the wipe must reach the member at its old address, and find the data there.
			b.await(func() bool {
				ctx, cancel := context.WithTimeout(context.Background(), b.limit())
				defer cancel()
				r, err := before.Get(ctx, "/test")
				return err == nil && len(r.Kvs) == 1 && string(r.Kvs[0].Value) == "v"
			}, "it does not have the data")
			// The member has a new ID, but a partition must still be able to tell its peer traffic from that of the other members.
			leader := b.alpha.Leader()
			require.NotEqual(b.t, m, leader)
			watch := b.openWatch(m)
			cut := b.Inject(fault.PartitionOneWay(referrers(others(b, m)...), referrers(m)))
			_, err = b.put(b.client(leader))
			require.NoError(b.t, err)
			watch.requireSilent("its peers reach it")
			cut.Heal()
			watch.requireEvent()
			b.requireLeaderReplaced(leader, fault.Isolate(leader), fmt.Sprintf("Isolate(%s)", leader))
		}},
		{"a member has all data as soon as it serves after RestoreMember", func(b *fixture) {
			m := b.alpha.Leader()
			before, err := b.client(m).Put(context.Background(), "/test", "v")
			require.NoError(b.t, err)
			starts := (*cluster.Member)(m).Starts()
			b.inject(fault.RestoreMember(m), fmt.Sprintf("RestoreMember(%s)", m))
			require.True(b.t, m.Status().Up)
			require.Equal(b.t, starts+2, (*cluster.Member)(m).Starts())
			direct, err := m.Direct()
			require.NoError(b.t, err)
			r, err := direct.Get(context.Background(), "/test", clientv3.WithSerializable())
			require.NoError(b.t, err)
			require.GreaterOrEqual(b.t, r.Header.Revision, before.Header.Revision)
			b.awaitOneLeader()
		}},
		{"a member that was wiped while it was killed is not started twice", func(b *fixture) {
			m := b.alpha.Followers()[0]
			kill := b.Inject(fault.Kill(m))
			b.Inject(fault.WipeAndRejoin(m))
			require.True(b.t, m.Status().Up)
			kill.Heal()
			require.True(b.t, m.Status().Up)
			b.awaitOneLeader()
		}},
		{"a member list names an address at which nothing listens, until the heal", func(b *fixture) {
			m := b.alpha.Followers()[0]
			c := b.client(m)
			published := func() (urls []string) {
				list, err := c.MemberList(context.Background())
				require.NoError(b.t, err)
				for _, o := range list.Members {
					if o.Name == m.Name() {
						urls = o.ClientURLs
					}
				}
				return urls
			}
			require.Equal(b.t, []string{m.Endpoint()}, published())
			wrong := b.inject(fault.MisadvertiseMember(m), fmt.Sprintf("MisadvertiseMember(%s)", m))
			b.await(func() bool { return !slices.Equal([]string{m.Endpoint()}, published()) }, "it publishes its address")
			lost := b.clientOf(published())
			_, err := b.put(lost)
			require.Error(b.t, err)
			b.awaitWritable(b.client(m))
			wrong.Heal()
			b.await(func() bool { return slices.Equal([]string{m.Endpoint()}, published()) }, "it does not publish its address again")
		}},
		{"a learner refuses clients until it is promoted", func(b *fixture) {
			learner := b.inject(fault.AddLearner(b.alpha), "AddLearner(alpha)")
			require.Len(b.t, b.alpha.Members(), 3)
			list, err := b.client(b.alpha.Leader()).MemberList(context.Background())
			require.NoError(b.t, err)
			i := slices.IndexFunc(list.Members, func(m *pb.Member) bool { return m.IsLearner })
			require.GreaterOrEqual(b.t, i, 0)
			client := b.clientOf(list.Members[i].ClientURLs)
			b.await(func() bool {
				_, err := b.put(client)
				return err != nil && strings.Contains(err.Error(), "rpc not supported for learner")
			}, "the learner does not refuse a write")
			learner.Heal()
			require.Len(b.t, b.alpha.Members(), 4)
			b.awaitWritable(client)
		}},
		{"AddMember adds a fourth member and RemoveMember removes the leader", func(b *fixture) {
			b.inject(fault.AddMember(b.alpha), "AddMember(alpha)")
			require.Len(b.t, b.alpha.Members(), 4)
			require.Equal(b.t, "alpha/m4", b.alpha.Members()[3].String())
			gone := b.alpha.Leader()
			b.inject(fault.RemoveMember(gone), fmt.Sprintf("RemoveMember(%s)", gone))
			require.NotContains(b.t, b.alpha.Members(), gone)
			b.awaitOneLeader()
		}},
	}
}

// others returns all members of the cluster except the given one.
func others(b *fixture, but *harness.Member) []*harness.Member {
	return slices.DeleteFunc(b.alpha.Members(), func(m *harness.Member) bool { return m == but })
}
