package guard_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/manager/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// Close returns in time and leaves nothing behind, even if no member answers, or if no member even reads, from the start or later.
func TestCloseLeaksNothingWhileMembersHang(t *testing.T) {
	for name, inject := range map[string]func(*testcluster.FakeMember){
		"nothing is answered": func(m *testcluster.FakeMember) { m.Hang.Store(true) },
		"nothing is read":     (*testcluster.FakeMember).Freeze,
		"refused":             func(m *testcluster.FakeMember) { m.Refuse.Store(true) },
	} {
		// After 20 s keepalive has given up on the connections, and gRPC closes them in the background.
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
						m := start(t, fakeConfig(alpha, guard.Options{Hedged: true}))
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

// A token is fetched while the client is created, which a frozen member can delay for the dial timeout.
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
		late := m.Watch("/late/", nil)
		require.ErrorIs(t, late.Snapshot().Err, guard.ErrClosed)
		late.Close()
		_, err := m.Get(t.Context(), "/k")
		require.ErrorIs(t, err, guard.ErrClosed)
	})
}

// A member that never issues a token costs no more time than a member that never answers a read.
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
