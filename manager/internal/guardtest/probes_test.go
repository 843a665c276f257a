package guard_test

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

func TestWatchesOnOneMemberShareProbe(t *testing.T) {
	testutil.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		c, err := guard.Open(fakeConfig(alpha, guard.Options{}))
		require.NoError(t, err)
		defer func() { require.NoError(t, c.Close()) }()
		// etcd accepts at most 128 operations in a transaction, so each probe of these 200 prefixes needs two transactions.
		var last *guard.Watch
		for i := range 200 {
			last = c.WatchChanges("/k/"+strconv.Itoa(i)+"/", nil)
		}
		time.Sleep(time.Minute + time.Second/2)
		require.Equal(t, int64(2*60), alpha.Probes())

		alpha.Members[0].Withhold.Store(true)
		alpha.Put("/k/199/key", "value")
		time.Sleep(2 * time.Second)
		var stale *guard.StaleError
		require.ErrorAs(t, last.Snapshot().Err, &stale)
		require.Equal(t, "/k/199/", stale.Key)
		require.Contains(t, last.Snapshot().Values, "/k/199/key")
	})
}

func TestEachWatchProbesAnotherMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 2)
		c, err := guard.Open(fakeConfig(alpha, guard.Options{}))
		require.NoError(t, err)
		defer func() { require.NoError(t, c.Close()) }()
		first := c.WatchChanges("/first/", nil)
		time.Sleep(10 * time.Second)
		alpha.Members[0].Withhold.Store(true)
		alpha.Put("/first/key", "1")
		// Wait until the 30 s quarantine of the first member has ended.
		time.Sleep(33 * time.Second)
		alpha.Members[0].Withhold.Store(false)
		second := c.WatchChanges("/second/", nil)
		time.Sleep(10*time.Second + 500*time.Millisecond)
		require.Equal(t, "http://m1", first.Snapshot().Endpoint)
		require.Equal(t, "http://m0", second.Snapshot().Endpoint)
		begun := [2]int64{alpha.Members[0].Probes.Load(), alpha.Members[1].Probes.Load()}
		time.Sleep(10 * time.Second)
		require.Equal(t, [2]int64{begun[0] + 10, begun[1] + 10}, [2]int64{alpha.Members[0].Probes.Load(), alpha.Members[1].Probes.Load()})

		alpha.Members[0].Withhold.Store(true)
		alpha.Put("/second/key", "2")
		time.Sleep(2 * time.Second)
		require.Equal(t, "http://m1", second.Snapshot().Endpoint)
		require.Contains(t, second.Snapshot().Values, "/second/key")
	})
}

func TestForbiddenPrefixDoesNotBlockOtherProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		c, err := guard.Open(fakeConfig(alpha, guard.Options{}))
		require.NoError(t, err)
		defer func() { require.NoError(t, c.Close()) }()
		c.WatchChanges("/secret/", nil)
		open := c.WatchChanges("/open/", nil)
		time.Sleep(10 * time.Second)
		secret := "/secret/"
		alpha.Forbidden.Store(&secret)
		time.Sleep(10 * time.Second)
		alpha.Members[0].Withhold.Store(true)
		alpha.Put("/open/key", "value")
		time.Sleep(2 * time.Second)
		require.Contains(t, open.Snapshot().Values, "/open/key")
		var stale *guard.StaleError
		require.ErrorAs(t, open.Snapshot().Err, &stale)
	})
}

// All members hang, but still answer progress requests. Those answers do not prove that the watch has seen every write, so the watch must
// become unhealthy once no probe has been answered for 11 s.
func TestUnansweredProbesMakeWatchUnhealthy(t *testing.T) {
	for _, hedged := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			alpha := testcluster.StartFake(t, 3)
			c, err := guard.Open(fakeConfig(alpha, guard.Options{Hedged: hedged}))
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

// Here a slow callback delays one probe by 10 ms. The next probe must not be skipped because of that, since in real time every probe starts
// slightly late.
func TestLateProbeDoesNotCostTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		c, err := guard.Open(fakeConfig(alpha, guard.Options{}))
		require.NoError(t, err)
		defer func() { require.NoError(t, c.Close()) }()
		c.WatchChanges("/k/", func(change guard.Change) { time.Sleep(time.Duration(len(change.Keys)) * 20 * time.Millisecond) })

		time.Sleep(990 * time.Millisecond)
		alpha.Put("/k/key", "value")
		time.Sleep(1500 * time.Millisecond)
		require.EqualValues(t, 2, alpha.Probes())
	})
}

// lossyStream drops the events of revision 3.
type lossyStream struct{ grpc.ServerStream }

func (s lossyStream) SendMsg(message any) error {
	if events := message.(*pb.WatchResponse).Events; len(events) > 0 && events[0].Kv.ModRevision == 3 {
		return nil
	}
	return s.ServerStream.SendMsg(message)
}

func TestProbeFindsLostEventBehindLaterOnes(t *testing.T) {
	lossy := grpc.StreamInterceptor(func(server any, s grpc.ServerStream, _ *grpc.StreamServerInfo, serve grpc.StreamHandler) error {
		return serve(server, lossyStream{s})
	})
	for name, lost := range map[string]func(*testcluster.Fake){
		"finds a lost write although later events keep arriving":    func(alpha *testcluster.Fake) { alpha.Put(ownerKey, "new") },
		"finds a lost deletion although later events keep arriving": func(alpha *testcluster.Fake) { alpha.Delete(ownerKey) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				alpha := testcluster.StartFake(t, 3, lossy)
				alpha.Put(ownerKey, "old")
				m := start(t, fakeConfig(alpha, guard.Options{}))
				synctest.Wait()

				lost(alpha)
				for range 10 {
					time.Sleep(300 * time.Millisecond)
					alpha.Put(servicePrefix+"other", "")
				}
				want, _ := alpha.Key(ownerKey)
				require.Equal(t, want, m.view().Services[ownerKey].Value)
			})
		})
	}
}
