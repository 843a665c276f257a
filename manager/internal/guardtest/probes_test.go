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
	"github.com/stormwatch/stormwatch/manager/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

func TestWatchesOnOneMemberShareProbe(t *testing.T) {
	testutil.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		c, err := guard.Open(fakeConfig(alpha, guard.Options{}))
		require.NoError(t, err)
		defer func() { require.NoError(t, c.Close()) }()
		// There are more prefixes than etcd accepts operations in one transaction, so a probe takes two.
		var last *guard.Watch
		for i := range 200 {
			last = c.Watch("/k/"+strconv.Itoa(i)+"/", nil)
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
		first := c.Watch("/first/", nil)
		time.Sleep(10 * time.Second)
		alpha.Members[0].Withhold.Store(true)
		alpha.Put("/first/key", "1")
		time.Sleep(33 * time.Second) // past the end of the quarantine
		alpha.Members[0].Withhold.Store(false)
		second := c.Watch("/second/", nil)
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
		c.Watch("/secret/", nil)
		open := c.Watch("/open/", nil)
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

// A hung member keeps answering progress requests. A client that reaches no other member cannot know what has been written since.
func TestUnansweredProbesMakeWatchUnhealthy(t *testing.T) {
	for _, hedged := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			alpha := testcluster.StartFake(t, 3)
			c, err := guard.Open(fakeConfig(alpha, guard.Options{Hedged: hedged}))
			require.NoError(t, err)
			defer func() { require.NoError(t, c.Close()) }()
			w := c.Watch("/k/", nil)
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

// The other members refuse connections for longer than a watch may be unproven. The watched member is healthy, and answers the probes
// itself.
func TestOverdueProbeUsesWatchedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 5)
		c, err := guard.Open(fakeConfig(alpha, guard.Options{}))
		require.NoError(t, err)
		defer func() { require.NoError(t, c.Close()) }()
		w := c.Watch("/k/", nil)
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

// The watch reads its keys through the first member, and resumes from them on the last, after six creations have timed out.
func TestResumedWatchIsUnhealthyUntilProbed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 7)
		for _, m := range alpha.Members[:6] {
			m.HangCreate.Store(true)
		}
		c, err := guard.Open(fakeConfig(alpha, guard.Options{}))
		require.NoError(t, err)
		defer func() { require.NoError(t, c.Close()) }()

		w := c.Watch("/k/", func(s guard.Snapshot) {
			if age := time.Since(s.Proven); s.Healthy && age > 11*time.Second {
				t.Errorf("healthy with keys that are %v old", age)
			}
		})
		time.Sleep(15 * time.Second)
		require.True(t, w.Snapshot().Healthy)
	})
}

// In real time, every probe starts a little late.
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
		"a write":    func(alpha *testcluster.Fake) { alpha.Put(ownerKey, "new") },
		"a deletion": func(alpha *testcluster.Fake) { alpha.Delete(ownerKey) },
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
