package guard_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// Client.Close returns within CloseGrace and leaves no goroutine or connection behind, even if no etcd member answers requests, or even
// reads them. The fault begins either before the client starts or a minute later.
func TestCloseLeaksNothingWhileMembersHang(t *testing.T) {
	for name, inject := range map[string]func(*testcluster.FakeMember){
		"leaks nothing if no member answers requests":     func(m *testcluster.FakeMember) { m.Hang.Store(true) },
		"leaks nothing if all members are frozen":         (*testcluster.FakeMember).Freeze,
		"leaks nothing if all members refuse connections": func(m *testcluster.FakeMember) { m.Refuse.Store(true) },
	} {
		// The longest fault lasts 20 s. By then gRPC's keepalive has timed out, and gRPC is closing the connections in the background.
		for _, healthy := range []time.Duration{0, time.Minute} {
			for _, faulty := range []time.Duration{time.Second, 13*time.Second + time.Millisecond, 20 * time.Second} {
				t.Run(name, func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						alpha := testcluster.StartFake(t, 3)
						injectAll := func() {
							for _, member := range alpha.Members {
								inject(member)
							}
						}
						if healthy == 0 {
							injectAll()
						}
						m := start(t, fakeConfig(alpha, guard.Options{}))
						time.Sleep(healthy)
						injectAll()
						time.Sleep(faulty)
						begun := time.Now()
						require.NoError(t, m.Close())
						require.LessOrEqual(t, time.Since(begun), guard.CloseGrace)
						requireNoLeaks(t, alpha)
					})
				})
			}
		}
	}
}

func requireNoLeaks(t *testing.T, c *testcluster.Fake) {
	t.Helper()
	synctest.Wait()
	require.Empty(t, testcluster.Goroutines())
	for _, member := range c.Members {
		require.Zero(t, member.Open.Load(), member.Name)
	}
}

// clientv3.New logs in to get an auth token, and a frozen member can block that login for the whole dial timeout, here an hour. Close must
// not wait for the login.
func TestCloseDoesNotWaitForAToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 2)
		for _, member := range alpha.Members {
			member.Freeze()
		}
		cfg := fakeConfig(alpha, guard.Options{DialTimeout: time.Hour})
		cfg.Username, cfg.Password = "watcher", "secret"
		m := start(t, cfg)
		time.Sleep(time.Second)
		begun := time.Now()
		require.NoError(t, m.Close())
		require.LessOrEqual(t, time.Since(begun), guard.CloseGrace)
		requireNoLeaks(t, alpha)
	})
}

func TestWatchCloseKeepsOtherWatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(time.Second)
		alpha.Put(checkpointKey, encode(1))
		synctest.Wait()
		m.checkpoint.Close()
		m.checkpoint.Close()
		require.False(t, m.checkpoint.Snapshot().Healthy)
		require.Len(t, m.checkpoint.Snapshot().Values, 1, "what was known stays readable")
		require.True(t, m.services.Snapshot().Healthy)

		require.NoError(t, m.Close())
		late := m.WatchChanges("/late/", nil)
		require.ErrorIs(t, late.Snapshot().Err, guard.ErrClosed)
		late.Close()
		_, err := m.Get(t.Context(), "/k")
		require.ErrorIs(t, err, guard.ErrClosed)
	})
}

// A login that a member never answers must fail after RequestTimeout, as a read does, and not only after the much longer DialTimeout.
func TestHungLoginFailsAfterRequestTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 2)
		for _, member := range alpha.Members {
			member.Freeze()
		}
		cfg := fakeConfig(alpha, guard.Options{DialTimeout: time.Hour, RequestTimeout: 2 * time.Second})
		cfg.Username, cfg.Password = "watcher", "secret"
		m := start(t, cfg)
		for _, endpoint := range []string{"http://m0", "http://m1"} {
			time.Sleep(2 * time.Second)
			synctest.Wait()
			var op *guard.OpError
			require.ErrorAs(t, m.view().Err, &op)
			require.Equal(t, "read snapshot", op.Op)
			require.Equal(t, endpoint, op.Endpoint)
			require.Equal(t, 2*time.Second, op.Elapsed)
			require.ErrorIs(t, op, context.DeadlineExceeded)
		}
		require.NoError(t, m.Close())
	})
}
