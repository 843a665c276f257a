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

func hedged() guard.Options { return guard.Options{Hedged: true} }

func TestHedgedStreamsStayOnTwoMembers(t *testing.T) {
	testutil.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		m := start(t, fakeConfig(alpha, hedged()))
		time.Sleep(longTime())
		require.Equal(t, []int64{2, 2, 0}, alpha.Creates())
		require.NoError(t, m.view().Err)
	})
}

func TestHedgedFaultyMemberCausesNoDelay(t *testing.T) {
	for name, inject := range map[string]func(*testcluster.FakeMember){
		"delivers each write at once despite withheld events": func(m *testcluster.FakeMember) { m.Withhold.Store(true) },
		"delivers each write at once despite a freeze":        (*testcluster.FakeMember).Freeze,
	} {
		for i := range 2 {
			t.Run(fmt.Sprint(name, " on member ", i), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					alpha := testcluster.StartFake(t, 3)
					m := start(t, fakeConfig(alpha, hedged()))
					time.Sleep(10 * time.Second)
					inject(alpha.Members[i])
					for value := range uint64(100) {
						alpha.Put(checkpointKey, encode(value+1))
						synctest.Wait()
						require.Equal(t, value+1, m.view().Checkpoints["backup"], "at once")
						require.True(t, m.view().Healthy)
						time.Sleep(100 * time.Millisecond)
					}
					require.Positive(t, alpha.Members[2].Creates.Load(), "the third takes its place")
				})
			})
		}
	}
}

// A hedged watch reads from two members, and must keep an event that only one of them sends. etcd has had bugs that dropped deletion events
// (etcd #18089 and #19179).
func TestHedgedKeepsEventOneMemberDrops(t *testing.T) {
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
					m := start(t, fakeConfig(alpha, hedged()))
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

func TestHedgedSingleMemberUsesOneStream(t *testing.T) {
	testutil.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		m := start(t, fakeConfig(alpha, hedged()))
		time.Sleep(longTime())
		alpha.Put(checkpointKey, encode(1))
		synctest.Wait()
		require.Equal(t, uint64(1), m.view().Checkpoints["backup"])
		require.Equal(t, []int64{2}, alpha.Creates())
	})
}

func TestHedgedTreatsAliasesAsOneMember(t *testing.T) {
	testutil.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 2)
		alpha.Members[1].ID = alpha.Members[0].ID
		m := start(t, fakeConfig(alpha, hedged()))
		time.Sleep(time.Minute)
		require.True(t, m.view().Healthy)
		// The two endpoints lead to the same member. Both streams of a hedged watch may be opened there before the client learns the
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

func TestHedgedQuarantinesOnlyStaleMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		m := start(t, fakeConfig(alpha, hedged()))
		time.Sleep(10 * time.Second)
		alpha.Members[1].Withhold.Store(true)
		alpha.Put(checkpointKey, encode(1))
		time.Sleep(10 * time.Second)
		var stale *guard.StaleError
		require.ErrorAs(t, m.view().Err, &stale)
		require.Equal(t, "http://m1", stale.Endpoint)
		require.Equal(t, []int64{2, 2, 2}, alpha.Creates(), "m0 was not left")
	})
}

func TestProbeRateIgnoresPrefixesAndHedging(t *testing.T) {
	testutil.SkipIfShort(t)
	for _, c := range []struct {
		cfg       guard.Options
		perSecond float64
	}{
		{guard.Options{}, 1},
		{hedged(), 1},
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
		alpha := testcluster.StartFake(t, 2)
		start(t, fakeConfig(alpha, guard.Options{ProbeInterval: time.Second, ProbeTimeout: 10 * time.Second}))
		synctest.Wait()
		alpha.Members[1].Hang.Store(true)
		time.Sleep(61 * time.Second)
		require.LessOrEqual(t, alpha.Members[1].Probes.Load(), int64(6))
	})
}

func TestWithoutProbeMissesWithheldEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		cfg := brPreset()
		cfg.WithoutProbe = true
		m := start(t, fakeConfig(alpha, cfg))
		time.Sleep(time.Minute)
		alpha.Members[0].Withhold.Store(true)
		alpha.Put(checkpointKey, encode(1))
		time.Sleep(longTime())
		require.Empty(t, m.view().Checkpoints)
	})
}
