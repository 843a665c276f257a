package manager_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// narrowConn is a connection that receives at most rate bytes per second.
type narrowConn struct {
	net.Conn
	rate int
}

func (c narrowConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), 1500)])
	time.Sleep(time.Duration(n) * time.Second / time.Duration(c.rate))
	return n, err
}

func overNarrowLink(alpha *testcluster.Fake, rate int) manager.Target {
	return dialedTarget(func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := alpha.Dial(ctx, address)
		return narrowConn{conn, rate}, err
	}, alpha.Endpoints()...)
}

// startBurst starts a manager whose link receives rate bytes per second. It then writes 2 MB under the watched prefix, and finally sets key
// to "last".
func startBurst(t *testing.T, alpha *testcluster.Fake, rate int) service {
	s := start(t, overNarrowLink(alpha, rate))
	// Write between two probes. A probe amid the writes would see only some of them, and prove the view as soon as those have arrived.
	time.Sleep(5*time.Second + 100*time.Millisecond)

	for range 200 {
		alpha.Put(prefix+"large", strings.Repeat("x", 10_000))
	}
	alpha.Put(key, "last")
	return s
}

func TestWatchWaitsForNarrowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		s := startBurst(t, alpha, 100_000)
		for range 9 {
			time.Sleep(2 * time.Second)
			require.False(t, s.view().Healthy)
		}

		time.Sleep(5 * time.Second)
		s.requireValue("last")
		require.Equal(t, []int64{1, 1, 0}, alpha.Creates())
	})
}

// A large event takes about 8 s to arrive over the slow link. With most of the sizes below, the event is complete just as the manager
// handles the idle timeout, when no more data is queued on the link. The manager must keep the watch and the event.
func TestResponseThatEndsAtIdleTimeoutKeepsWatch(t *testing.T) {
	for size := 800_000; size < 830_000; size += 5_000 {
		synctest.Test(t, func(t *testing.T) {
			alpha := testcluster.StartFake(t, 3)
			s := start(t, overNarrowLink(alpha, 100_000))
			time.Sleep(5 * time.Second) // the last progress response came at 3 s, so the idle timeout is due in 8 s

			alpha.Put(key, strings.Repeat("x", size))
			// 10 s is enough to receive the event, but not to read the value a second time.
			time.Sleep(10 * time.Second)
			require.Equal(t, size, len(s.values()[key].Value), s.view().Err)
		})
	}
}

// The view is known to be behind when the member freezes, so the member's silence must not make it healthy again.
func TestWatchLeavesMemberThatFreezesDuringBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		s := startBurst(t, alpha, 100_000)
		time.Sleep(5 * time.Second)
		alpha.Members[0].Freeze()
		frozen := time.Now()
		for alpha.Members[2].Creates.Load() == 0 {
			require.False(t, s.view().Healthy)
			require.Less(t, time.Since(frozen), 13*time.Second, "the stream has not left the frozen member")
			time.Sleep(100 * time.Millisecond)
			synctest.Wait()
		}

		// The other stream has the whole burst about 15 s after the freeze. The next probe may go to the frozen member and time out, or
		// queue behind the data of the stream that has moved, so only the third probe is sure to prove the view.
		time.Sleep(19*time.Second - time.Since(frozen))
		s.requireValue("last")
	})
}

// A watch that is behind stays on its member while data is queued on the link. Here large Get responses keep arriving, but the link is fast
// and has no queue, so the watch must leave the members that report an old revision.
func TestWatchLeavesStaleMemberThatSendsMuch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 5)
		alpha.Put("/large", strings.Repeat("x", 50_000))
		s := start(t, dialedTarget(alpha.Dial, alpha.Endpoints()...))
		time.Sleep(5 * time.Second)

		for _, member := range alpha.Members[:2] {
			member.Withhold.Store(true)
			member.RevisionLag.Store(1)
		}
		alpha.Put(key, "withheld")
		for range 40 {
			time.Sleep(70 * time.Millisecond)
			_, err := s.handle().Get(t.Context(), "/large")
			require.NoError(t, err)
		}
		s.requireValue("withheld")
	})
}

func TestWatchStaysOnSlowLink(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		target := serviceTarget(etcd)
		var tap testcluster.Tap
		target.DialOptions = tap.DialOptions()
		start(t, target)
		time.Sleep(5 * time.Second)
		tap.Take()

		etcd.Inject(fault.DelayManager(etcd.Cluster(), 1, 770*time.Millisecond))
		for n := range 150 {
			etcd.Put(key, fmt.Sprint(n))
			time.Sleep(300 * time.Millisecond)
		}
		cost := tap.Take()
		require.Empty(t, cost.Starts)
		require.Zero(t, cost.RangeReads)
	}, etcdtest.Options{Members: 5})
}

// On the slow link, the answers to probes are queued behind 2 MB of events, so the probes time out. The manager must keep its only
// connection all the same, because data is still arriving.
func TestOnlyConnectionIsKeptWhileBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		s := startBurst(t, alpha, 25_000)
		time.Sleep(90 * time.Second)
		s.requireValue("last")
		require.Equal(t, []int64{1}, alpha.Creates())
	})
}

func TestValueThatOutlastsTimeoutLoads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		alpha.Put(key, strings.Repeat("x", 300_000))
		s := start(t, overNarrowLink(alpha, 100_000))
		time.Sleep(time.Minute)
		require.True(t, s.view().Healthy)
	})
}

// A probe reads up to three keys. They must take one round trip together, because three round trips would exceed the probe's timeout.
func TestDistantClusterStaysHealthy(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		s := start(t, serviceTarget(etcd))
		time.Sleep(5 * time.Second)

		etcd.Inject(fault.DelayManager(etcd.Cluster(), 1, 400*time.Millisecond))
		for n := range 100 {
			etcd.Put(key, fmt.Sprint(n))
			time.Sleep(300 * time.Millisecond)
			require.True(t, s.view().Healthy, s.view().Err)
		}
	})
}

// Each link carries less than is written, so the view falls further and further behind. The progress responses are queued behind the
// events, and their absence must not count as silence, which would leave the view healthy.
func TestViewFarBehindIsUnhealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		s := start(t, overNarrowLink(alpha, 100_000))
		time.Sleep(5 * time.Second)

		const interval = 100 * time.Millisecond
		padding := strings.Repeat("x", 20_000)
		var lag time.Duration
		for n := range 400 {
			alpha.Put(key, fmt.Sprint(n, " ", padding))
			time.Sleep(interval)

			v := s.view()
			var shown int
			_, _ = fmt.Sscan(v.Prefixes[prefix].Values[key].Value, &shown) // zero until the first write has arrived
			lag = time.Duration(n-shown) * interval
			if v.Healthy {
				require.Less(t, lag, 11*time.Second)
			}
		}
		require.Greater(t, lag, 15*time.Second)
	})
}
