package guard_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// The tests in this file use the default timeouts, in the virtual time of testing/synctest. There, time.Sleep advances the clock, and no
// time passes while any goroutine can run.

func TestIdleTimeoutCountsFromLastResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		synctest.Wait()
		require.True(t, m.view().Healthy)

		// The member answers the progress requests at 3 s, 6 s and 9 s, and none after that. So the idle timeout of 10 s expires at 19 s.
		time.Sleep(10 * time.Second)
		alpha.Members[0].DropProgress.Store(true)
		time.Sleep(9*time.Second - time.Nanosecond)
		synctest.Wait()
		require.NoError(t, m.view().Err, "too early")
		time.Sleep(time.Nanosecond)
		synctest.Wait()
		var idle *guard.IdleTimeoutError
		require.ErrorAs(t, m.view().Err, &idle, "too late")
		require.Equal(t, 10*time.Second, idle.IdleTimeout())
		require.Equal(t, 10*time.Second, idle.Elapsed)
		require.Equal(t, "alpha", idle.Cluster)
		require.Equal(t, "http://m0", idle.Endpoint)

		// The only member is now quarantined, but the watch must return to that member, because there is no other.
		alpha.Members[0].DropProgress.Store(false)
		time.Sleep(time.Second)
		require.True(t, m.view().Healthy)
	})
}

func TestIdleClusterCausesNoFailover(t *testing.T) {
	testutil.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		alpha.Put(checkpointKey, encode(1))
		m := start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(2 * longTime())
		v := m.view()
		require.NoError(t, v.Err)
		require.True(t, v.Healthy)
		require.Equal(t, "http://m0", v.Endpoint)
		require.Equal(t, int64(2), alpha.Members[0].Creates.Load(), "one watch per prefix")
	})
}

func TestChurnOnSlowWatchCausesNoFailover(t *testing.T) {
	testutil.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		for _, member := range alpha.Members {
			member.Lag = 90 * time.Millisecond
		}
		m := start(t, fakeConfig(alpha, guard.Options{}))
		const every = 11 * time.Millisecond
		for i := range int(longTime() / 5 / every) {
			key := fmt.Sprintf("%stidb-%d:4000/info", servicePrefix, i%37)
			switch {
			case i%3 == 0:
				alpha.Delete(key)
			case i%5 == 0:
				alpha.Put("/elsewhere", "x")
			default:
				alpha.Put(key, "{}")
			}
			time.Sleep(every)
		}
		v := m.view()
		require.NoError(t, v.Err)
		require.Equal(t, int64(2), alpha.Members[0].Creates.Load(), "one watch per prefix")
	})
}

func TestSlowOnlyMemberIsNotStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		alpha.Members[0].Lag, alpha.Members[0].SlowProbes = 800*time.Millisecond, 800*time.Millisecond
		m := start(t, fakeConfig(alpha, guard.Options{}))
		// At 1.7 s the first probe has been sent but not yet answered, so its response will include the following write.
		time.Sleep(1700 * time.Millisecond)
		alpha.Put(checkpointKey, encode(1))
		time.Sleep(5 * time.Second)
		require.NoError(t, m.view().Err)
		require.Equal(t, int64(2), alpha.Members[0].Creates.Load(), "one watch per prefix")
	})
}

func TestWithheldEventsDetectedAfterProbeGrace(t *testing.T) {
	for _, c := range []struct {
		name string
		// change makes the write whose event the member withholds. shows reports whether a view includes that write.
		change func(*testcluster.Fake)
		shows  func(watchView) bool
	}{
		{
			"leaves a member that withholds a put when the grace period after the next probe ends",
			func(c *testcluster.Fake) { c.Put(checkpointKey, encode(2)) },
			func(v watchView) bool { return v.Checkpoints["backup"] == 2 },
		},
		{
			"leaves a member that withholds a deletion when the grace period after the next probe ends",
			func(c *testcluster.Fake) { c.Delete(checkpointKey) },
			func(v watchView) bool { return len(v.Checkpoints) == 0 },
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				alpha := testcluster.StartFake(t, 3)
				alpha.Put(checkpointKey, encode(1))
				m := start(t, fakeConfig(alpha, guard.Options{}))
				time.Sleep(10*time.Second + 100*time.Millisecond)
				alpha.Members[0].Withhold.Store(true)
				c.change(alpha)

				// The next probe is in 900 ms, and is followed by a grace period of 300 ms. Stop 1 ns before the grace period ends.
				time.Sleep(900*time.Millisecond + 300*time.Millisecond - time.Nanosecond)
				synctest.Wait()
				require.False(t, c.shows(m.view()))
				require.NoError(t, m.view().Err)
				time.Sleep(time.Nanosecond)
				synctest.Wait()
				v := m.view()
				require.True(t, c.shows(v))
				require.Equal(t, "http://m1", v.Endpoint, "the topology watch leaves with it")
				var stale *guard.StaleError
				require.ErrorAs(t, v.Err, &stale)
				require.Equal(t, "http://m0", stale.Endpoint)
				require.Equal(t, 300*time.Millisecond, stale.Elapsed)
			})
		})
	}
}

// startAfterFailover starts a fake cluster of two members, and a client. It returns once the client's watches have moved to the second
// member, because the first one withholds events.
func startAfterFailover(t *testing.T) (*testcluster.Fake, *testClient) {
	t.Helper()
	alpha := testcluster.StartFake(t, 2)
	m := start(t, fakeConfig(alpha, guard.Options{}))
	time.Sleep(time.Second)
	alpha.Members[0].Withhold.Store(true)
	alpha.Put(checkpointKey, encode(1))
	time.Sleep(3 * time.Second)
	require.Equal(t, "http://m1", m.view().Endpoint)
	return alpha, m
}

func TestFailoverPrefersOldestQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha, m := startAfterFailover(t)
		alpha.Members[0].Withhold.Store(false)
		alpha.Members[1].Withhold.Store(true)
		alpha.Put(checkpointKey, encode(2))
		time.Sleep(3 * time.Second)
		require.Equal(t, "http://m0", m.view().Endpoint, "of two in quarantine the one that leaves it first")
		require.Equal(t, uint64(2), m.view().Checkpoints["backup"])
	})
}

func TestSilentMemberIsAvoided(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 2)
		m := start(t, fakeConfig(alpha, guard.Options{WithoutProbe: true}))
		time.Sleep(time.Second)
		alpha.Members[0].DropProgress.Store(true)
		time.Sleep(13 * time.Second)
		require.Equal(t, "http://m1", m.view().Endpoint)
		require.Equal(t, []int64{2, 2}, alpha.Creates())
	})
}
