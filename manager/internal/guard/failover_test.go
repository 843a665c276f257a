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
		require.Equal(t, []int64{2, 2, 0}, alpha.Creates(), "two streams per prefix")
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

func TestSilentMemberIsAvoided(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		m := start(t, fakeConfig(alpha, guard.Options{WithoutProbe: true}))
		time.Sleep(time.Second)
		alpha.Members[0].DropProgress.Store(true)
		time.Sleep(13 * time.Second)
		require.True(t, m.view().Healthy)
		require.Equal(t, []int64{2, 2, 2}, alpha.Creates())
	})
}
