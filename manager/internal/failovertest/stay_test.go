package failover_test

import (
	"context"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
)

func TestTroubleOfAllMembersMovesNothing(t *testing.T) {
	for name, trouble := range map[string]func(*etcdtest.Cluster){
		"stays on its member through repeated leader changes": func(etcd *etcdtest.Cluster) {
			for range 10 {
				etcd.Inject(fault.MoveLeader(etcd.Cluster().Followers()[0]))
				time.Sleep(1300 * time.Millisecond)
			}
		},
		"stays on its member while all members are isolated": func(etcd *etcdtest.Cluster) {
			for _, m := range etcd.Cluster().Members() {
				defer etcd.Inject(fault.Isolate(m))()
			}
			time.Sleep(2 * time.Minute)
		},
		"stays on its member while all members are slow": func(etcd *etcdtest.Cluster) {
			for i, m := range etcd.Cluster().Members() {
				defer etcd.Inject(fault.DelayClients(m, time.Second+time.Duration(i)*100*time.Millisecond))()
			}
			time.Sleep(2 * time.Minute)
		},
	} {
		for _, setup := range []string{"direct", "balanced"} {
			t.Run(name+","+setup, func(t *testing.T) {
				etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
					config := etcd.Config()
					if setup == "balanced" {
						dials := behindBalancer(t, &config)
						defer func() { require.LessOrEqual(t, dials.Load(), int64(12)) }()
					}
					c := open(t, config)
					watch := c.Watch(t.Context(), key)
					time.Sleep(5 * time.Second)

					trouble(etcd)
					time.Sleep(10 * time.Second)
					require.Empty(t, c.moves())
					requireDelivery(t, etcd, watch, time.Second)
				})
			})
		}
	}
}

// The members' delays keep changing, so the client keeps moving between members, but no request may fail. A read starts over when it moves,
// so reads get a longer timeout than writes, which never move.
func TestChangingDelaysFailNoRequest(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		c := open(t, etcd.Config())
		c.Watch(t.Context(), key)
		random := rand.New(rand.NewPCG(1, 2))
		var requests sync.WaitGroup
		send := func(op clientv3.Op, timeout time.Duration) {
			requests.Go(func() {
				_, err := c.Do(within(t, timeout), op)
				assert.NoError(t, err)
			})
		}

		for range 20 {
			var heals []func()
			for _, m := range etcd.Cluster().Members() {
				delay := time.Duration(1+random.IntN(2500)) * time.Millisecond
				heals = append(heals, etcd.Inject(fault.DelayClients(m, delay)))
			}
			for range 5 {
				send(clientv3.OpGet(key), 15*time.Second)
				send(clientv3.OpPut(key, "x"), 10*time.Second)
				time.Sleep(2 * time.Second)
			}
			for _, heal := range heals {
				heal()
			}
		}
		requests.Wait()
		require.NotEmpty(t, c.moves(), "the delays never differed enough")
	})
}

// narrowConn is a connection that receives at most 10 kB per second.
type narrowConn struct{ net.Conn }

func (c narrowConn) Read(buffer []byte) (int, error) {
	n, err := c.Conn.Read(buffer[:min(len(buffer), 1000)])
	time.Sleep(time.Duration(n) * 100 * time.Microsecond)
	return n, err
}

func narrowConfig(t *testing.T, etcd *etcdtest.Cluster) clientv3.Config {
	t.Helper()
	dial := simulatedDialer(t)
	config := etcd.Config()
	config.DialOptions = []grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dial(ctx, address)
		return narrowConn{conn}, err
	})}
	return config
}

// On a link of 10 kB per second, a value of 200 kB takes 20 s to arrive, and the answers to probes are queued behind the value. The client
// must not mistake that for a hung member and start over on another one.
func TestLargeResponseArrivesOverNarrowLink(t *testing.T) {
	value := strings.Repeat("x", 200_000)
	run := func(name string, body func(*testing.T, *etcdtest.Cluster, *client)) {
		t.Run(name, func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				body(t, etcd, open(t, narrowConfig(t, etcd)))
			})
		})
	}

	run("a Get of 200 kB completes without starting over", func(t *testing.T, etcd *etcdtest.Cluster, c *client) {
		etcd.Put(key, value)
		_, err := c.Get(within(t, 21*time.Second), key)
		require.NoError(t, err)
	})
	run("a watch event of 200 kB arrives without starting over", func(t *testing.T, etcd *etcdtest.Cluster, c *client) {
		watch := c.Watch(within(t, 21*time.Second), key)
		etcd.Put(key, value)
		require.Len(t, (<-watch).Events, 1)
	})
}

// With a probe interval of 100 ms, so few bytes arrive in each interval that the client does not notice that a large response is arriving.
// The read therefore moves to other members, but must eventually stay on one and complete.
func TestReadThatDelaysProbesCompletes(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Put(key, strings.Repeat("x", 200_000))
		c := open(t, narrowConfig(t, etcd), 100*time.Millisecond)
		_, err := c.Get(within(t, 30*time.Second), key)
		require.NoError(t, err)
		require.NotEmpty(t, c.moves())
	})
}

// A large event on a slow link delays the probes on whichever connection the watch moves to, as the replay of a long history would on any
// member. The watch must wait longer after each move, so that the event eventually arrives.
func TestWatchThatDelaysProbesCompletes(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		c := open(t, narrowConfig(t, etcd), 100*time.Millisecond)
		watch := c.Watch(within(t, 2*time.Minute), key)
		etcd.Put(key, strings.Repeat("x", 200_000))
		require.Len(t, (<-watch).Events, 1)
		require.Greater(t, c.count("Watch"), 2)
		require.LessOrEqual(t, c.count("Watch"), 6)
	})
}

// While the leader's apply loop hangs, only renewals that are sent directly to the leader succeed. A follower fails a renewal after 7 s.
// The sessions must survive, whichever member they began on.
func TestSessionsSurviveLeaderThatAppliesNothing(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		var sessions []*concurrency.Session
		for _, m := range etcd.Cluster().Members() {
			c := open(t, etcd.Config(m))
			session, err := concurrency.NewSession(c.Client, concurrency.WithTTL(15))
			require.NoError(t, err)
			sessions = append(sessions, session)
			time.Sleep(time.Second)
			c.SetEndpoints(etcd.Endpoints()...)
		}

		write := etcd.Client(etcd.Cluster().Followers()[0])
		time.AfterFunc(100*time.Millisecond, func() { _, _ = write.Put(t.Context(), key, "x") })
		heal := etcd.Inject(fault.HangApply(etcd.Leader()))
		time.Sleep(30 * time.Second)
		heal()
		time.Sleep(time.Minute)
		for _, session := range sessions {
			require.NoError(t, session.Ctx().Err())
		}
	})
}

func TestMaintenanceReachesBadMember(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		c := open(t, etcd.Config())
		c.Watch(t.Context(), key)
		bad := etcd.Cluster().Followers()[0]
		etcd.Inject(fault.Isolate(bad))
		etcd.Inject(fault.DelayClients(bad, 2*time.Second))
		time.Sleep(10 * time.Second)
		require.Len(t, c.moves(), 1)

		_, err := c.Status(t.Context(), etcd.Endpoints(bad)[0])
		require.NoError(t, err)
		_, err = c.Defragment(t.Context(), etcd.Endpoints(bad)[0])
		require.NoError(t, err)
		require.Len(t, c.moves(), 1)
	})
}

func TestWatchNeverMovesToAnotherCluster(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		c := open(t, etcd.Config())
		c.Watch(t.Context(), key)
		time.Sleep(5 * time.Second)
		c.SetEndpoints(append(etcd.Endpoints(), etcd.StartAnother("beta").Endpoints()[0])...)

		for _, m := range etcd.Cluster().Members() {
			etcd.Inject(fault.Isolate(m))
		}
		time.Sleep(time.Minute)
		require.Equal(t, 1, c.count("Watch"))
	})
}
