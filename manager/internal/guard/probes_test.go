package guard_test

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

func TestAllWatchesShareOneProbe(t *testing.T) {
	testutil.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 5)
		c, err := guard.Open(fakeConfig(alpha, guard.Options{}))
		require.NoError(t, err)
		defer func() { require.NoError(t, c.Close()) }()
		var last *guard.Watch
		for i := range 20 {
			last = c.WatchChanges("/k/"+strconv.Itoa(i)+"/", nil)
			time.Sleep(70 * time.Millisecond)
		}
		time.Sleep(59 * time.Second)
		require.Equal(t, int64(60), alpha.Probes())

		alpha.Members[0].Stall()
		alpha.Members[1].Stall()
		alpha.Put("/k/19/key", "value")
		time.Sleep(2 * time.Second)
		var stale *guard.StaleError
		require.ErrorAs(t, last.Snapshot().Err, &stale)
		require.Equal(t, "/k/19/", stale.Key)
		require.Contains(t, last.Snapshot().Values, "/k/19/key")
	})
}

func TestProbesPreferUnwatchedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(10*time.Second + 500*time.Millisecond)
		require.Equal(t, []int64{2, 2, 0}, alpha.Creates())
		require.Equal(t, int64(10), alpha.Members[2].Probes.Load())
		require.Equal(t, int64(10), alpha.Probes())
	})
}

// The user loses the permission for the first and the last of three prefixes, and for the key that the probes read.
func TestForbiddenPrefixDoesNotBlockProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		alpha.Put("/secret/first/key", "value")
		c, err := guard.Open(fakeConfig(alpha, guard.Options{}))
		require.NoError(t, err)
		defer func() { require.NoError(t, c.Close()) }()
		var watches []*guard.Watch
		for _, prefix := range []string{"/secret/first/", "/open/", "/secret/last/"} {
			watches = append(watches, c.WatchChanges(prefix, nil))
			time.Sleep(time.Second)
		}

		forbidden := "/secret/"
		alpha.Forbidden.Store(&forbidden)
		writeElsewhere(alpha, 30*time.Second)
		for _, w := range watches {
			require.NoError(t, w.Status().Err)
			require.Less(t, time.Since(w.Status().Proven), 2*time.Second)
		}
	})
}

// All members hang, but still answer progress requests. Those answers do not prove that the watch has seen every write, so the watch must
// become unhealthy once no probe has been answered for 11 s.
func TestUnansweredProbesMakeWatchUnhealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		c, err := guard.Open(fakeConfig(alpha, guard.Options{}))
		require.NoError(t, err)
		defer func() { require.NoError(t, c.Close()) }()
		w := c.WatchChanges("/k/", nil)
		time.Sleep(20*time.Second + time.Second/2)
		require.True(t, w.Snapshot().Healthy)
		for _, m := range alpha.Members {
			m.Hang.Store(true)
		}
		time.Sleep(10 * time.Second)
		require.True(t, w.Snapshot().Healthy, "the last probe was answered less than a probe interval and an idle timeout ago")
		time.Sleep(time.Second)
		unsure := w.Snapshot()
		require.False(t, unsure.Healthy)
		require.NotEmpty(t, unsure.Endpoint, "the watch stays attached")
		require.ErrorIs(t, unsure.Err, guard.ErrUnproven)
		require.GreaterOrEqual(t, time.Since(unsure.Proven), 11*time.Second)
		for _, m := range alpha.Members {
			m.Hang.Store(false)
		}
		time.Sleep(2 * time.Second)
		require.True(t, w.Snapshot().Healthy)
		require.Equal(t, unsure.Endpoint, w.Snapshot().Endpoint)
	})
}

// Probes normally go to the members that do not serve the watch. Here those members refuse connections for a minute. The client must probe
// the watched member instead, so that the watch stays healthy.
func TestOverdueProbeUsesWatchedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 5)
		c, err := guard.Open(fakeConfig(alpha, guard.Options{}))
		require.NoError(t, err)
		defer func() { require.NoError(t, c.Close()) }()
		w := c.WatchChanges("/k/", nil)
		time.Sleep(10 * time.Second)
		for _, m := range alpha.Members {
			if "http://"+m.Name != w.Snapshot().Endpoint {
				m.Refuse.Store(true)
			}
		}
		alpha.Cut()
		for range 60 {
			time.Sleep(time.Second)
			require.True(t, w.Snapshot().Healthy)
		}
	})
}

// The client reads the keys from the first member. Creating the watch then times out on six members, and succeeds on the seventh. By then
// the keys are more than 11 s old, so the watch must not be healthy until a probe has confirmed them.
func TestResumedWatchIsUnhealthyUntilProbed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 7)
		for _, m := range alpha.Members[:6] {
			m.HangCreate.Store(true)
		}
		c, err := guard.Open(fakeConfig(alpha, guard.Options{}))
		require.NoError(t, err)
		defer func() { require.NoError(t, c.Close()) }()

		w := watchSnapshots(c, "/k/", func(s guard.Snapshot) {
			if age := time.Since(s.Proven); s.Healthy && age > 11*time.Second {
				t.Errorf("healthy with keys that are %v old", age)
			}
		})
		time.Sleep(15 * time.Second)
		require.True(t, w.Snapshot().Healthy)
	})
}

func TestSlowCallbackDelaysNoProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		c, err := guard.Open(fakeConfig(alpha, guard.Options{}))
		require.NoError(t, err)
		defer func() { require.NoError(t, c.Close()) }()
		c.WatchChanges("/k/", func(change guard.Change) { time.Sleep(time.Duration(len(change.Keys)) * 20 * time.Millisecond) })

		// The callback still runs when the first probe is due.
		time.Sleep(990 * time.Millisecond)
		alpha.Put("/k/key", "value")
		time.Sleep(1015 * time.Millisecond)
		require.EqualValues(t, 2, alpha.Probes())
	})
}

// The members confirm each new watch, and then send neither events nor progress responses. That looks the same as a quiet prefix with
// dropped progress responses, so the watch stays healthy. Its error and the age of its proof must show the doubt, and it must not keep
// rereading its keys.
func TestSilentStreamsProveNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(5500 * time.Millisecond)
		for _, member := range alpha.Members {
			member.DropProgress.Store(true)
			member.Withhold.Store(true)
		}
		alpha.Put(checkpointKey, encode(1))
		written := time.Now()

		time.Sleep(2 * time.Minute)
		s := m.checkpoint.Status()
		require.True(t, s.Proven.Before(written))
		require.ErrorAs(t, s.Err, new(*guard.IdleTimeoutError))
		require.Equal(t, int64(2*2), total(alpha, snapshots), "each stream has read once")
	})
}
