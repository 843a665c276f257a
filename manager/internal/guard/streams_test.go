package guard_test

import (
	"fmt"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

func TestStreamsStayOnTwoMembers(t *testing.T) {
	testutil.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(longTime())
		require.Equal(t, []int64{2, 2, 0}, alpha.Creates())
		require.NoError(t, m.view().Err)
	})
}

func TestOneFaultyMemberCausesNoDelay(t *testing.T) {
	for name, inject := range map[string]func(*testcluster.FakeMember){
		"delivers each write at once despite withheld events": func(m *testcluster.FakeMember) { m.Withhold.Store(true) },
		"delivers each write at once despite a stall":         func(m *testcluster.FakeMember) { m.Stall() },
		"delivers each write at once despite a freeze":        (*testcluster.FakeMember).Freeze,
	} {
		for i := range 2 {
			t.Run(fmt.Sprint(name, " on member ", i), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					alpha := testcluster.StartFake(t, 3)
					m := start(t, fakeConfig(alpha, guard.Options{}))
					time.Sleep(10 * time.Second)
					inject(alpha.Members[i])
					for value := range uint64(100) {
						alpha.Put(checkpointKey, encode(value+1))
						synctest.Wait()
						require.Equal(t, value+1, m.view().Checkpoints["backup"], "at once")
						require.True(t, m.view().Healthy)
						time.Sleep(100 * time.Millisecond)
					}
				})
			})
		}
	}
}

// A watch reads from two members, and must keep an event that only one of them sends. etcd has had bugs that dropped deletion events
// (etcd #18089 and #19179).
func TestEventThatOneMemberDropsIsKept(t *testing.T) {
	for name, change := range map[string]func(*testcluster.Fake){
		"keeps an update whose event is dropped":  func(alpha *testcluster.Fake) { alpha.Put(servicePrefix+"a", "2") },
		"keeps a deletion whose event is dropped": func(alpha *testcluster.Fake) { alpha.Delete(servicePrefix + "a") },
		"keeps a new key whose event is dropped":  func(alpha *testcluster.Fake) { alpha.Put(servicePrefix+"b", "1") },
	} {
		for i := range 2 {
			t.Run(fmt.Sprint(name, " on member ", i), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					alpha := testcluster.StartFake(t, 3)
					alpha.Put(servicePrefix+"a", "1")
					m := start(t, fakeConfig(alpha, guard.Options{}))
					synctest.Wait()
					alpha.Members[i].Withhold.Store(true)
					change(alpha)
					synctest.Wait()
					alpha.Members[i].Withhold.Store(false)
					want := maps.Clone(m.view().Services)
					for range 20 {
						alpha.Put(servicePrefix+"c", "1")
						synctest.Wait()
						got := maps.Clone(m.view().Services)
						require.Contains(t, got, servicePrefix+"c")
						delete(got, servicePrefix+"c")
						require.Equal(t, want, got)
					}
					require.Equal(t, uint64(1), m.reattaches(guard.ReasonStale))
				})
			})
		}
	}
}

func TestSingleMemberUsesOneStream(t *testing.T) {
	testutil.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(longTime())
		alpha.Put(checkpointKey, encode(1))
		synctest.Wait()
		require.Equal(t, uint64(1), m.view().Checkpoints["backup"])
		require.Equal(t, []int64{2}, alpha.Creates())
	})
}

func TestAliasesCountAsOneMember(t *testing.T) {
	testutil.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 2)
		alpha.Members[1].ID = alpha.Members[0].ID
		m := start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(time.Minute)
		require.True(t, m.view().Healthy)
		// The two endpoints lead to the same member. Both streams of a watch may be opened there before the client learns the
		// member's id, and one is then closed. So the test only requires that no further streams are opened later.
		var total int64
		for _, n := range alpha.Creates() {
			total += n
		}
		time.Sleep(longTime())
		var later int64
		for _, n := range alpha.Creates() {
			later += n
		}
		require.Equal(t, total, later, "and never comes back")
	})
}

func TestProbeRateFollowsInterval(t *testing.T) {
	testutil.SkipIfShort(t)
	for _, c := range []struct {
		cfg       guard.Options
		perSecond float64
	}{
		{guard.Options{}, 1},
		{guard.Options{ProbeInterval: 10 * time.Second}, 0.1},
		{guard.Options{WithoutProbe: true}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			alpha := testcluster.StartFake(t, 3)
			start(t, fakeConfig(alpha, c.cfg))
			time.Sleep(longTime())
			want := c.perSecond * longTime().Seconds()
			require.LessOrEqual(t, float64(alpha.Probes()), want)
			require.GreaterOrEqual(t, float64(alpha.Probes()), 0.99*want-2)
		})
	}
}

func TestAtMostOneProbeInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		alpha.Members[0].SlowProbes = 6 * time.Second
		start(t, fakeConfig(alpha, guard.Options{ProbeTimeout: 10 * time.Second}))
		time.Sleep(time.Minute)
		require.Equal(t, int64(10), alpha.Probes())
	})
}

func TestWithoutProbeStaysOnStalledMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 5)
		cfg := brPreset()
		cfg.WithoutProbe = true
		m := start(t, fakeConfig(alpha, cfg))
		time.Sleep(time.Minute)
		alpha.Members[0].Stall()
		alpha.Members[1].Stall()
		alpha.Put(checkpointKey, encode(1))
		time.Sleep(longTime())
		require.Empty(t, m.view().Checkpoints)
	})
}

// A member drops one update, and then delivers updates of other keys. The two streams then differ, so the lost update must be found, even
// when the other member has failed since.
func TestLostUpdateIsFoundAmidOtherWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := manyKeys(t)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(time.Second)
		alpha.Members[0].Withhold.Store(true)
		alpha.Put(servicePrefix+"100", "lost")
		synctest.Wait()
		alpha.Members[0].Withhold.Store(false)
		alpha.Members[1].Freeze()

		for i := range 10 {
			alpha.Put(fmt.Sprint(servicePrefix, i), "later")
			time.Sleep(time.Second / 2)
		}
		require.Equal(t, "later", m.view().Services[servicePrefix+"9"].Value)
		require.Equal(t, "lost", m.view().Services[servicePrefix+"100"].Value)
	})
}

// The faster member loses an update, so the watch briefly shows its keys. The slower stream then rereads the keys, which contradict the
// shown ones. That must not count as a restore, which would make the client refuse the correct member.
func TestLostUpdateIsNoRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		alpha.Members[1].Lag = 20 * time.Millisecond
		alpha.Members[2].Lag = 20 * time.Millisecond
		alpha.Put(ownerKey, "old")
		m := start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(5 * time.Second)

		alpha.Members[0].Withhold.Store(true)
		alpha.Put(ownerKey, "new")
		synctest.Wait()
		alpha.Members[0].Withhold.Store(false)
		alpha.Put(servicePrefix+"later", "x")

		time.Sleep(5 * time.Second)
		require.Equal(t, "new", m.view().Services[ownerKey].Value)
		require.Zero(t, m.services.Status().History)
	})
}
