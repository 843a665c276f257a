package manager_test

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// location is a network with the addresses m0, m1 and m2. A test can route each address to any fake cluster, or to no server. At first, all
// three lead to the cluster old.
type location struct {
	t      *testing.T
	old    *testcluster.Fake
	routes sync.Map
}

func newLocation(t *testing.T) *location {
	s := &location{t: t}
	s.old = s.cluster("old", 1)
	s.route(s.old, "m0", "m1", "m2")
	return s
}

// cluster starts a fake cluster with the given cluster id, in which the value of key is name.
func (s *location) cluster(name string, id uint64) *testcluster.Fake {
	c := testcluster.StartFake(s.t, 3)
	c.ClusterID = id
	c.Put(key, name)
	return c
}

// route makes addresses lead to the cluster to, or to no server if to is nil. It cuts all connections to the clusters that the addresses
// led to before.
func (s *location) route(to *testcluster.Fake, addresses ...string) {
	for _, address := range addresses {
		before, _ := s.routes.Swap(address, to)
		if c, _ := before.(*testcluster.Fake); c != nil {
			c.Cut()
		}
	}
}

func (s *location) target(addresses ...string) manager.Target {
	return dialedTarget(func(ctx context.Context, address string) (net.Conn, error) {
		to, _ := s.routes.Load(address)
		if c, _ := to.(*testcluster.Fake); c != nil {
			return c.Dial(ctx, address)
		}
		return nil, errors.New("no server")
	}, addresses...)
}

// runAtLocation runs body with a manager whose three endpoints all lead to the location's cluster old.
func runAtLocation(t *testing.T, body func(t *testing.T, at *location, s service)) {
	synctest.Test(t, func(t *testing.T) {
		at := newLocation(t)
		s := start(t, at.target("m0", "m1", "m2"))
		time.Sleep(5 * time.Second)
		body(t, at, s)
	})
}

// requireRefusal requires that the manager has refused to switch to another cluster: the view counts no restore, is unhealthy, and has the
// error ErrRevisionWentBack.
func (s service) requireRefusal() {
	s.t.Helper()
	v := s.view()
	require.Zero(s.t, v.History)
	require.False(s.t, v.Healthy)
	require.ErrorIs(s.t, v.Err, guard.ErrRevisionWentBack)
}

func TestMinorityIsFollowedAfterThirtySeconds(t *testing.T) {
	for name, id := range map[string]uint64{
		"switches after 30 s to a lone restored member with another cluster id":  2,
		"switches after 30 s to a lone restored member with the same cluster id": 1,
	} {
		t.Run(name, func(t *testing.T) {
			runAtLocation(t, func(t *testing.T, at *location, s service) {
				restored := at.cluster("restored", id)
				at.route(nil, "m1", "m2")
				at.route(restored, "m0")
				time.Sleep(5 * time.Second)
				for range 23 {
					time.Sleep(time.Second)
					s.requireRefusal()
					require.ErrorContains(t, s.view().Err, `"m0"`)
				}

				time.Sleep(2500 * time.Millisecond)
				s.requireValue("restored")
				require.Equal(t, 1, s.view().History)
				time.Sleep(5 * time.Second)
				require.Equal(t, 1, restored.Leases())
			})
		})
	}
}

// The manager switches to a minority of its endpoints once the old cluster has been unreachable for 30 s. Here the endpoints are reloaded
// after 20 s, and only the new endpoints lead to the restored member. The switch must still happen 30 s after the outage began.
func TestReloadDoesNotRestartTheThirtySeconds(t *testing.T) {
	runAtLocation(t, func(t *testing.T, at *location, s service) {
		at.route(nil, "m0", "m1", "m2")
		time.Sleep(20 * time.Second)

		moved := &location{t: t}
		moved.route(moved.cluster("restored", 2), "m0")
		s.reload(moved.target("m0", "m1"))
		time.Sleep(8 * time.Second)
		require.ErrorIs(t, s.view().Pending.Err, guard.ErrRevisionWentBack)

		time.Sleep(3 * time.Second)
		s.requireValue("restored")
		require.Nil(t, s.view().Pending)
		require.Equal(t, 1, s.view().History)
	})
}

func TestStrangerBesideLiveClusterHasNoSay(t *testing.T) {
	for name, lift := range map[string]func(*location, service){
		"ignores a foreign cluster that answered beside the live one until its cluster id changes": func(at *location, _ service) {
			at.route(at.cluster("next", 3), "m0")
		},
		"ignores a foreign cluster that answered beside the live one until the endpoints are reloaded": func(at *location, s service) {
			s.reload(at.target("m0", "m1"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			runAtLocation(t, func(t *testing.T, at *location, s service) {
				at.route(at.cluster("next", 2), "m0")
				time.Sleep(10 * time.Second)
				at.route(nil, "m1", "m2")
				time.Sleep(5 * time.Minute)
				s.requireRefusal()

				lift(at, s)
				time.Sleep(12 * time.Second)
				s.requireValue("next")
			})
		})
	}
}

func TestStrangerDoesNotBlockRestoredMember(t *testing.T) {
	runAtLocation(t, func(t *testing.T, at *location, s service) {
		at.route(at.cluster("stranger", 2), "m0")
		time.Sleep(10 * time.Second)
		at.route(nil, "m1", "m2")
		at.route(at.cluster("restored", 3), "m1")
		time.Sleep(31 * time.Second)
		s.requireValue("restored")
	})
}

func TestMinoritiesThatDisagreeAreRefused(t *testing.T) {
	runAtLocation(t, func(t *testing.T, at *location, s service) {
		at.route(nil, "m0", "m1", "m2")
		at.route(at.cluster("one", 2), "m0")
		at.route(at.cluster("another", 3), "m1")
		time.Sleep(2 * time.Minute)
		s.requireRefusal()

		at.route(nil, "m1")
		time.Sleep(7 * time.Second)
		s.requireValue("one")
	})
}

func TestOldClusterReturnsJustAfterStranger(t *testing.T) {
	runAtLocation(t, func(t *testing.T, at *location, s service) {
		at.route(nil, "m0", "m1", "m2")
		time.Sleep(5 * time.Minute)

		stranger := at.cluster("stranger", 2)
		at.route(stranger, "m0")
		for stranger.Members[0].Dials.Load() == 0 {
			time.Sleep(100 * time.Millisecond)
		}
		time.Sleep(time.Second)
		at.route(at.old, "m1", "m2")
		time.Sleep(time.Minute)
		s.requireValue("old")
		require.Zero(t, s.view().History)
		require.Zero(t, stranger.Leases())
	})
}

// The manager may switch to a foreign cluster once its own has answered no linearizable read for 30 s. Without probes, even a healthy
// cluster gets no such read for much longer than that, and the manager must not mistake this for an outage.
func TestLiveClusterIsKeptWithoutProbes(t *testing.T) {
	for _, outage := range []time.Duration{0, 20 * time.Second} {
		t.Run(outage.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				at := newLocation(t)
				m, err := manager.New(manager.Config{Prefixes: []string{prefix}, Watch: guard.Options{WithoutProbe: true}})
				require.NoError(t, err)
				defer m.Close()
				s := service{m, t}
				s.reload(at.target("m0", "m1", "m2"))
				time.Sleep(time.Minute)

				at.route(at.cluster("stranger", 2), "m2")
				if outage > 0 {
					resume := at.old.Stop()
					time.Sleep(outage)
					resume()
				}
				time.Sleep(2 * time.Minute)
				s.requireValue("old")
				require.Zero(t, s.view().History)
			})
		})
	}
}

// The cluster alpha loses two of its three members. The remaining member has no quorum, but still answers pings and serializable reads. The
// manager must switch after 30 s to the cluster beta, which stands for a backup of alpha that was restored at another address.
func TestRestoreBesideSurvivorWithoutQuorum(t *testing.T) {
	runTwo(t, func(t *testing.T, alpha, beta *etcdtest.Cluster) {
		restore := beta.Inject(fault.Refuse(beta.Cluster().Members()[0]))
		s := start(t, mixedTarget(alpha.Endpoints()[:2], beta.Endpoints()[:1]))
		time.Sleep(5 * time.Second)

		for _, m := range alpha.Cluster().Members()[1:] {
			alpha.Inject(fault.Kill(m))
		}
		lastRead := s.view().Proven()
		restore()
		time.Sleep(time.Until(lastRead.Add(29 * time.Second)))
		s.requireRefusal()

		time.Sleep(4 * time.Second)
		s.requireValue("beta")
		time.Sleep(time.Minute)
		s.requireValue("beta")
		require.Equal(t, 1, s.view().History)
		require.NotEmpty(t, beta.Get(ownKey))
		require.NotContains(t, s.client().Endpoints(), alpha.Endpoints()[0])
	})
}

func TestMinorityWithoutQuorumIsNotFollowed(t *testing.T) {
	runTwo(t, func(t *testing.T, alpha, beta *etcdtest.Cluster) {
		reveal := beta.Inject(fault.Refuse(beta.Cluster().Members()[0]))
		s := start(t, mixedTarget(alpha.Endpoints()[:2], beta.Endpoints()[:1]))
		time.Sleep(5 * time.Second)

		for _, m := range beta.Cluster().Members()[1:] {
			beta.Inject(fault.Kill(m))
		}
		heal := alpha.Inject(fault.BlackholeManager(alpha.Cluster(), 1))
		reveal()
		time.Sleep(time.Minute)
		s.requireRefusal()

		heal()
		time.Sleep(15 * time.Second)
		s.requireValue("alpha")
		require.Zero(t, s.view().History)
	})
}
