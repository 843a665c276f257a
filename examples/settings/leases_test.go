package settings_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

// This test checks the fix that "stormwatch explain lock-without-lease" recommends: a holder updates the lock's key only if the key still
// has the holder's lease.
func TestOnlyAGuardedPutSparesTheSuccessor(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		ctx := t.Context()
		client := etcd.Client()
		id := must(client.Grant(ctx, 60)).ID
		successor := must(client.Grant(ctx, 60)).ID
		update := func() bool {
			owns := clientv3.Compare(clientv3.LeaseValue(key), "=", id)
			put := clientv3.OpPut(key, "holder", clientv3.WithLease(id))
			return must(client.Txn(ctx).If(owns).Then(put).Commit()).Succeeded
		}

		must(client.Put(ctx, key, "", clientv3.WithLease(id)))
		require.True(t, update())
		require.EqualValues(t, id, must(client.Get(ctx, key)).Kvs[0].Lease)

		must(client.Delete(ctx, key))
		require.False(t, update(), "the lock is vacant")
		must(client.Put(ctx, key, "successor", clientv3.WithLease(successor)))
		require.False(t, update(), "the holder's lease is alive")
		must(client.Revoke(ctx, id))
		require.False(t, update(), "the holder's lease has ended")
		require.Equal(t, "successor", etcd.Get(key))

		must(client.Put(ctx, key, "holder", clientv3.WithIgnoreLease()))
		require.Equal(t, "holder", etcd.Get(key))
	})
}

// This test checks the fix that "stormwatch explain lease-left" recommends: once a session's context is canceled, Close cannot revoke the
// lease, so the code must call Revoke with a new context.
func TestOnlyRevokeEndsACanceledSession(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		work, stop := context.WithCancel(t.Context())
		session := must(concurrency.NewSession(client, concurrency.WithContext(work)))
		must(client.Put(work, key, value, clientv3.WithLease(session.Lease())))
		stop()

		require.ErrorIs(t, session.Close(), context.Canceled)
		require.Equal(t, value, etcd.Get(key))

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		session.Orphan()
		must(client.Revoke(ctx, session.Lease()))
		require.Empty(t, etcd.Get(key))
	})
}
