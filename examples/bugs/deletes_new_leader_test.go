package bugs_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

const leaderKey = "/leaders/shop"

// campaign reports whether name has become the leader. It first deletes the key of its own earlier campaign.
//
// The bug: the deletion has no comparison, so it removes the key of a leader that was elected since the read.
func campaign(ctx context.Context, client *clientv3.Client, name string, bug bool) (bool, error) {
	leader, err := client.Get(ctx, leaderKey)
	if err != nil {
		return false, err
	}

	if leader.Count > 0 && string(leader.Kvs[0].Value) == name {
		deletion := client.Txn(ctx)
		if !bug {
			deletion = deletion.If(clientv3.Compare(clientv3.ModRevision(leaderKey), "=", leader.Kvs[0].ModRevision))
		}
		if _, err := deletion.Then(clientv3.OpDelete(leaderKey)).Commit(); err != nil {
			return false, err
		}
	}

	lease, err := client.Grant(ctx, 10)
	if err != nil {
		return false, err
	}
	vacant := clientv3.Compare(clientv3.CreateRevision(leaderKey), "=", 0)
	claim, err := client.Txn(ctx).If(vacant).Then(clientv3.OpPut(leaderKey, name, clientv3.WithLease(lease.ID))).Commit()
	if err != nil {
		return false, err
	}
	return claim.Succeeded, nil
}

func TestDeletesNewLeader(t *testing.T) {
	testTwins(t, "both were elected", func(t *testing.T, bug bool) {
		etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
			ctx := t.Context()
			client := etcd.Client()
			earlier, err := client.Grant(ctx, 10)
			require.NoError(t, err)
			_, err = client.Put(ctx, leaderKey, "a", clientv3.WithLease(earlier.ID))
			require.NoError(t, err)

			var a, b bool // whether each candidate was elected; an error counts as not elected
			etcd.Race(func() {
				a, _ = campaign(ctx, client, "a", bug)
			}, func() {
				// The revocation simulates that a's earlier lease expires, which Explore tries at every step.
				_, _ = client.Revoke(ctx, earlier.ID)
				b, _ = campaign(ctx, client, "b", bug)
			})

			require.False(t, a && b, "both were elected")
			if !etcd.Faulted() {
				require.True(t, a || b, "neither was elected")
			}
		})
	})
}
