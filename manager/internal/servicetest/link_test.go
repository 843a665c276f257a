package service_test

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
	time.Sleep(5 * time.Second)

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
		require.Equal(t, []int64{1, 0, 0}, alpha.Creates())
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

func TestWatchLeavesMemberThatFreezesDuringBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		s := startBurst(t, alpha, 100_000)
		time.Sleep(5 * time.Second)
		alpha.Members[0].Freeze()
		// Allow for two extensions of the watch's grace period, each of which is a ping and a wait of up to 1 s, and then for a read of the
		// keys from another member.
		time.Sleep(5 * time.Second)
		s.requireValue("last")
	})
}

// A watch that is behind stays on its member while data is queued on the link. Here large Get responses keep arriving, but the link is fast
// and has no queue, so the watch must leave the member that withholds its events.
func TestWatchLeavesStaleMemberThatSendsMuch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		alpha.Put("/large", strings.Repeat("x", 50_000))
		s := start(t, dialedTarget(alpha.Dial, alpha.Endpoints()...))
		time.Sleep(5 * time.Second)

		alpha.Members[0].Withhold.Store(true)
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
		target := targetOf(etcd)
		reads := countCalls(&target, "Range")
		start(t, target)
		time.Sleep(5 * time.Second)

		etcd.Inject(fault.DelayManager(etcd.Cluster(), 1, 770*time.Millisecond))
		for n := range 150 {
			etcd.Put(key, fmt.Sprint(n))
			time.Sleep(300 * time.Millisecond)
		}
		require.EqualValues(t, 1, reads.Load())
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
