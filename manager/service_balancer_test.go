package manager_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

func dialedTarget(dial func(context.Context, string) (net.Conn, error), endpoints ...string) manager.Target {
	return manager.Target{Cluster: "alpha", Endpoints: endpoints, Dial: func(ctx context.Context, _, address string) (net.Conn, error) {
		return dial(ctx, address)
	}}
}

// behindBalancer returns a target with the address of a simulated load balancer, which sends each new connection to the next member of c.
// The members' own addresses are unreachable.
func behindBalancer(c *testcluster.Fake) manager.Target {
	var dials atomic.Int64
	return dialedTarget(func(ctx context.Context, address string) (net.Conn, error) {
		if address != "balancer" {
			return nil, errors.New("no route")
		}
		turn := int(dials.Add(1) - 1)
		return c.Dial(ctx, c.Members[turn%len(c.Members)].Name)
	}, "balancer")
}

func TestBalancerIsRedialedForBadMember(t *testing.T) {
	for name, breakMember := range map[string]func(*testcluster.FakeMember){
		"reconnects through the load balancer if the member answers no request": func(m *testcluster.FakeMember) { m.Hang.Store(true) },
		"reconnects through the load balancer if the member confirms no watch": func(m *testcluster.FakeMember) {
			m.HangCreate.Store(true)
		},
		"reconnects through the load balancer if the member applies no writes": func(m *testcluster.FakeMember) { m.Stall() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				alpha := testcluster.StartFake(t, 3)
				breakMember(alpha.Members[0])
				s := start(t, behindBalancer(alpha))
				time.Sleep(10 * time.Second)
				alpha.Put(key, "first")
				time.Sleep(10 * time.Second)

				alpha.Put(key, "second")
				synctest.Wait()
				s.requireValue("second")
				require.Equal(t, 1, alpha.Leases())
				require.Zero(t, alpha.Members[0].Open.Load())
			})
		})
	}
}

func TestHealthyBalancerKeepsConnectionAndProofs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 7)
		s := start(t, behindBalancer(alpha))
		time.Sleep(time.Minute)
		for range 60 {
			synctest.Wait()
			require.Zero(t, time.Since(s.view().Proven()))

			// The next call of view runs at the same instant as a probe. Whichever is first, Proven must be no older than the previous
			// probe.
			time.Sleep(time.Second)
			require.LessOrEqual(t, time.Since(s.view().Proven()), time.Second)
		}
		require.Zero(t, alpha.Members[1].Dials.Load())
		require.Equal(t, []string{"balancer"}, s.client().Endpoints())
	})
}

func TestRetiredConnectionsFailNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3, grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionAge: 20 * time.Second}))
		s := start(t, behindBalancer(alpha))
		for range 500 {
			time.Sleep(200 * time.Millisecond)
			_, err := s.handle().Get(t.Context(), key)
			require.NoError(t, err)
		}
		require.Positive(t, alpha.Members[2].Dials.Load())
		require.NoError(t, s.view().Err)
	})
}

// The members advertise addresses that the manager cannot reach, so each attempt at a second stream fails. That changes nothing for a
// healthy view.
func TestHealthyBalancerCausesNoCallbacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		m, err := manager.New(manager.Config{Prefixes: []string{prefix}, OnChange: func(string, manager.View) { calls.Add(1) }})
		require.NoError(t, err)
		defer m.Close()
		require.NoError(t, m.Apply(t.Context(), []manager.Target{behindBalancer(testcluster.StartFake(t, 3))}))
		time.Sleep(5 * time.Second)

		calls.Store(0)
		time.Sleep(5 * time.Minute)
		require.Zero(t, calls.Load())
		v, _ := m.View("alpha")
		require.True(t, v.Healthy)
		require.NoError(t, v.Err)
	})
}
