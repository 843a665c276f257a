package guard_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// The tests in this file stall members, which then report an old revision as their progress. Each client has two watches, and each watch
// starts with one stream on m0 and one on m1.

// leaveTime is long enough for a stream to leave a stalled member while the watch's other stream is up to date.
const leaveTime = 12 * time.Second

func TestTwoLateMembersAreLeftAfterProbeGrace(t *testing.T) {
	for name, c := range map[string]struct {
		// change makes the write that the members miss. shows reports whether a view includes that write.
		change func(*testcluster.Fake)
		shows  func(watchView) bool
	}{
		"gets a missed put when the grace period after the next probe ends": {
			func(c *testcluster.Fake) { c.Put(checkpointKey, encode(2)) },
			func(v watchView) bool { return v.Checkpoints["backup"] == 2 },
		},
		"gets a missed deletion when the grace period after the next probe ends": {
			func(c *testcluster.Fake) { c.Delete(checkpointKey) },
			func(v watchView) bool { return len(v.Checkpoints) == 0 },
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				alpha := testcluster.StartFake(t, 5)
				alpha.Put(checkpointKey, encode(1))
				m := start(t, fakeConfig(alpha, guard.Options{}))
				time.Sleep(10*time.Second + 100*time.Millisecond)
				alpha.Members[0].Stall()
				alpha.Members[1].Stall()
				c.change(alpha)

				// The next probe is in 900 ms, and the members then have twice the ProbeGrace of 300 ms. Stop 1 ns before that.
				time.Sleep(900*time.Millisecond + 600*time.Millisecond - time.Nanosecond)
				synctest.Wait()
				require.False(t, c.shows(m.view()))
				require.NoError(t, m.view().Err)

				time.Sleep(time.Nanosecond)
				synctest.Wait()
				require.True(t, c.shows(m.view()))
				var stale *guard.StaleError
				require.ErrorAs(t, m.view().Err, &stale)
				require.Contains(t, []string{"http://m0", "http://m1"}, stale.Endpoint)
				require.NotEqual(t, stale.Endpoint, stale.Witness)
				require.Less(t, stale.Seen, stale.Shown)
				require.Equal(t, 600*time.Millisecond, stale.Elapsed)
				require.Equal(t, int64(2*2), total(alpha, snapshots), "each stream has read once")
			})
		})
	}
}

func TestOneLateMemberIsLeftOnceUnproven(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(10*time.Second + 100*time.Millisecond)
		alpha.Members[1].Stall()
		alpha.Put(checkpointKey, encode(1))

		// The probe at 10 s was the last that m1 passed, so its streams are unproven from 21 s on.
		time.Sleep(10*time.Second + 800*time.Millisecond)
		require.Equal(t, []int64{2, 2, 0}, alpha.Creates())
		require.NoError(t, m.view().Err)

		time.Sleep(time.Second)
		require.Equal(t, []int64{2, 2, 2}, alpha.Creates())
		require.NotNil(t, m.stale("http://m1"))
		require.Nil(t, m.stale("http://m0"))
		require.Equal(t, 1, m.Quarantined())
	})
}

// A stream stays on a late member only for as long as the other stream is up to date. Here the other stream's member freezes.
func TestLateMemberIsLeftWhenOtherStreamFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 5)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(10*time.Second + 100*time.Millisecond)
		alpha.Members[0].Stall()
		alpha.Put(checkpointKey, encode(1))
		time.Sleep(3 * time.Second)

		alpha.Members[1].Freeze()
		alpha.Put(checkpointKey, encode(2))
		time.Sleep(2 * time.Second)
		require.Equal(t, uint64(2), m.view().Checkpoints["backup"])
	})
}

// A healthy follower applies a write slightly later than the leader. A lag of 200 ms during a probe must not make the watch move.
func TestShortLagCausesNoFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(10*time.Second + 900*time.Millisecond)

		// Both members lag from 10.9 s to 11.1 s, which includes the probe at 11 s.
		healFirst := alpha.Members[0].Stall()
		healSecond := alpha.Members[1].Stall()
		alpha.Put("/elsewhere", "x")
		time.Sleep(200 * time.Millisecond)
		healFirst()
		healSecond()

		time.Sleep(5 * time.Second)
		require.NoError(t, m.view().Err)
		require.Equal(t, []int64{2, 2, 0}, alpha.Creates())
	})
}

func TestWritesOutsidePrefixCauseNoFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		writeElsewhere(alpha, time.Minute)
		require.NoError(t, m.view().Err)
		require.Equal(t, []int64{2, 2, 0}, alpha.Creates())
		require.Less(t, time.Since(m.services.Snapshot().Proven), 1500*time.Millisecond)
	})
}

// The streams on m0 leave that member, which then recovers. After a pause, the streams on m1 have to leave too.
func TestQuarantineDecidesNextMember(t *testing.T) {
	for name, c := range map[string]struct {
		members int
		pause   time.Duration
		want    []int64
	}{
		"avoids a member that is in quarantine":                     {4, 0, []int64{2, 2, 2, 2}},
		"returns to a member whose quarantine has ended":            {4, time.Minute, []int64{4, 2, 2, 0}},
		"takes the quarantine that ends first if no member is free": {3, 0, []int64{4, 2, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				alpha := testcluster.StartFake(t, c.members)
				start(t, fakeConfig(alpha, guard.Options{}))
				time.Sleep(time.Second + 100*time.Millisecond)
				heal := alpha.Members[0].Stall()
				writeElsewhere(alpha, leaveTime)
				heal()
				time.Sleep(c.pause)

				alpha.Members[1].Stall()
				writeElsewhere(alpha, leaveTime)
				require.Equal(t, c.want, alpha.Creates())
			})
		})
	}
}

// The third member is down, so the streams that leave the stalled member can only return to it. They must not do so at every probe.
func TestLateMemberWithoutSpareIsRetriedRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		alpha.Members[2].Refuse.Store(true)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		writeElsewhere(alpha, 5*time.Second)

		alpha.Members[1].Stall()
		writeElsewhere(alpha, 100*time.Second)
		require.LessOrEqual(t, alpha.Members[1].Creates.Load(), int64(2*11), "one stream for each watch every 10 s")
		require.True(t, m.view().Healthy)
	})
}

func TestLongProbeGraceCausesNoIdleTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		start(t, fakeConfig(alpha, guard.Options{ProbeGrace: 30 * time.Second}))
		writeElsewhere(alpha, time.Minute)
		require.Equal(t, []int64{2, 2, 0}, alpha.Creates())
	})
}
