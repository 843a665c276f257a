package fault_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/stormwatch/stormwatch/harness/fault"
)

// callEffects covers faults on single requests: writes, reads and lease keepalives.
func callEffects() []effect {
	return []effect{
		{"a write whose answer is dropped took effect", func(b *fixture) {
			m := b.alpha.Leader()
			c := b.client(m)
			drop := b.inject(fault.DropAnswer(m, "Put"), fmt.Sprintf("DropAnswer(%s, Put)", m))
			_, err := b.put(c)
			require.ErrorIs(b.t, err, context.DeadlineExceeded)
			require.Equal(b.t, "v", b.value(c), "another method is answered, and the write took effect")
			drop.Heal()
			_, err = b.put(c)
			require.NoError(b.t, err)
		}},
		{"an answer that was dropped stays lost after the heal", func(b *fixture) {
			m := b.alpha.Leader()
			c := b.client(m)
			drop := b.inject(fault.DropAnswer(m, "Txn"), fmt.Sprintf("DropAnswer(%s, Txn)", m))
			answered := make(chan error, 1)
			ctx, cancel := context.WithCancel(context.Background())
			defer cancel()
			go func() {
				_, err := c.Txn(ctx).Then(clientv3.OpPut("/test", "v")).Commit()
				answered <- err
			}()
			b.await(func() bool { return b.value(c) == "v" }, "the transaction did not take effect")
			drop.Heal()
			b.Sleep(b.limit())
			require.Empty(b.t, answered)
			cancel()
			require.ErrorIs(b.t, <-answered, context.Canceled)
		}},
		{"FailRequest returns an error and the put has no effect", func(b *fixture) {
			m := b.alpha.Leader()
			c := b.client(m)
			fail := b.inject(fault.FailRequest(m, "Put"), fmt.Sprintf("FailRequest(%s, Put)", m))
			_, err := b.put(c)
			require.ErrorIs(b.t, err, rpctypes.ErrTimeout)
			require.Empty(b.t, b.value(c))
			fail.Heal()
			_, err = b.put(c)
			require.NoError(b.t, err)
		}},
		{"a lease whose keepalives are dropped expires, unless another member gets them", func(b *fixture) {
			m, other := b.alpha.Leader(), b.alpha.Followers()[0]
			c, healthy := b.client(m), b.client(other)
			alone, kept := b.lease(c), b.lease(c)
			drop := b.inject(fault.DropKeepAlives(m), fmt.Sprintf("DropKeepAlives(%s)", m))
			ttl := time.Duration(alone.TTL) * time.Second
			for deadline := time.Now().Add(ttl + b.limit()); time.Now().Before(deadline); {
				require.ErrorIs(b.t, b.keepAlive(c, alone.ID), context.DeadlineExceeded)
				require.NoError(b.t, b.keepAlive(healthy, kept.ID))
			}
			b.await(func() bool { return errors.Is(b.keepAlive(healthy, alone.ID), rpctypes.ErrLeaseNotFound) }, "the lease is still there")
			drop.Heal()
			require.NoError(b.t, b.keepAlive(c, kept.ID))
		}},
		{"LoseLease revokes a lease and deletes its keys", func(b *fixture) {
			c := b.client(b.alpha.Leader())
			granted := b.lease(c)
			_, err := c.Put(context.Background(), "/test", "v", clientv3.WithLease(granted.ID))
			require.NoError(b.t, err)
			b.inject(fault.LoseLease(b.alpha), "LoseLease(alpha)")
			require.Empty(b.t, b.value(c))
			require.ErrorIs(b.t, b.keepAlive(c, granted.ID), rpctypes.ErrLeaseNotFound)
		}},
	}
}

// value reads the key that fixture.put writes, and returns its value, or "" if the key does not exist.
func (fx *fixture) value(c *clientv3.Client) string {
	fx.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), fx.limit())
	defer cancel()
	r, err := c.Get(ctx, "/test")
	require.NoError(fx.t, err)
	if len(r.Kvs) == 0 {
		return ""
	}
	return string(r.Kvs[0].Value)
}

// lease grants a lease with the run's Timing.LeaseTTL.
func (fx *fixture) lease(c *clientv3.Client) *clientv3.LeaseGrantResponse {
	fx.t.Helper()
	granted, err := c.Grant(context.Background(), int64(fx.Timing().LeaseTTL/time.Second))
	require.NoError(fx.t, err)
	return granted
}

// keepAlive renews a lease once.
func (fx *fixture) keepAlive(c *clientv3.Client, id clientv3.LeaseID) error {
	ctx, cancel := context.WithTimeout(context.Background(), fx.Timing().Election)
	defer cancel()
	_, err := c.KeepAliveOnce(ctx, id)
	if ctx.Err() != nil || status.Code(err) == codes.DeadlineExceeded {
		// The member or the client may report the timeout, and the member may do so just before the client's deadline. Return the same
		// error in all these cases.
		return context.DeadlineExceeded
	}
	return err
}
