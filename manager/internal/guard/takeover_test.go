package guard_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

const ownerKey = servicePrefix + "owner"

// takeover is a client of the cluster alpha. Its take method reroutes some of alpha's addresses to a second cluster, beta.
type takeover struct {
	*guard.Client
	alpha, beta *testcluster.Fake
	taken       atomic.Int64
}

// aliasSuffix turns a member's address into another name for the same member, which the member list does not have.
const aliasSuffix = ".alias"

// startTakeover opens a client with the given endpoints, or else with those of all members.
func startTakeover(t *testing.T, betaID uint64, password string, endpoints ...string) *takeover {
	c := &takeover{alpha: testcluster.StartFake(t, 3), beta: testcluster.StartFake(t, 3)}
	c.beta.ClusterID = betaID
	c.alpha.Put(ownerKey, "alpha")
	c.beta.Put(ownerKey, "beta")

	dialer := grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		address = strings.TrimSuffix(address, aliasSuffix)
		for _, m := range c.beta.Members[:c.taken.Load()] {
			if m.Name == address {
				return c.beta.Dial(ctx, address)
			}
		}
		return c.alpha.Dial(ctx, address)
	})
	if len(endpoints) == 0 {
		endpoints = c.alpha.Endpoints()
	}
	var err error
	c.Client, err = guard.Open(guard.Config{
		Endpoints: endpoints, Username: "user", Password: password, DialOptions: []grpc.DialOption{dialer},
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	return c
}

func (c *takeover) take(addresses int64) {
	c.taken.Store(addresses)
	c.alpha.Cut()
	time.Sleep(5 * time.Second)
}

func (c *takeover) owner(t *testing.T) string {
	resp, err := c.Get(t.Context(), ownerKey)
	require.NoError(t, err)
	return string(resp.Kvs[0].Value)
}

func TestTakeoverNeedsMajority(t *testing.T) {
	for name, test := range map[string]struct {
		betaID   uint64
		password string
	}{
		"switches to a cluster with another id only when it has two of three addresses":  {2, ""},
		"switches to a cluster with the same id only when it has two of three addresses": {1, ""},
		"logs in to another cluster only when it has two of three addresses":             {2, "secret"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startTakeover(t, test.betaID, test.password)
				w := c.WatchChanges(servicePrefix, nil)
				time.Sleep(5 * time.Second)

				c.take(1)
				require.Equal(t, "alpha", c.owner(t))
				require.Zero(t, w.Snapshot().History)
				require.Zero(t, c.beta.Members[0].Logins.Load())
				require.Zero(t, c.beta.Members[0].Creates.Load())

				c.take(2)
				require.Equal(t, "beta", c.owner(t))
				require.Equal(t, "beta", w.Snapshot().Values[ownerKey].Value)
				require.Equal(t, 1, w.Snapshot().History)
			})
		})
	}
}

func TestShortOutageGivesTakeoverNoMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTakeover(t, 2, "")
		require.Equal(t, "alpha", c.owner(t))

		c.alpha.Stop()
		c.take(1)
		for range 10 {
			_, err := c.Get(t.Context(), ownerKey)
			require.Error(t, err)
		}

		c.take(2)
		require.Equal(t, "beta", c.owner(t), "a client without watches follows a majority too")
	})
}

func TestTakeoverDuringCallFailsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTakeover(t, 2, "")
		call := func(ctx context.Context, client *clientv3.Client) (*pb.ResponseHeader, error) {
			synctest.Wait()
			c.take(1)
			return nil, client.ActiveConnection().Invoke(ctx, "/etcdserverpb.KV/Range", &pb.RangeRequest{}, &pb.RangeResponse{})
		}

		require.ErrorContains(t, c.Attempts("get", ownerKey).Next(t.Context(), time.Minute, call), "not identified")
		require.Zero(t, c.beta.Members[0].Snapshots.Load())
	})
}

// The cluster is restored from a backup, and passes the watch's revision before the watch has failed on every member. The revision
// therefore does not reveal the restore, but the watch must still detect it and increase Snapshot.History.
func TestQuickRestoreBeginsHistory(t *testing.T) {
	for name, undone := range map[string]string{
		"detects a restore that undoes an update of a watched key":    ownerKey,
		"detects a restore that undoes the creation of a watched key": servicePrefix + "other",
	} {
		t.Run(name, func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				etcd.Put(ownerKey, "saved")
				etcd.Inject(fault.Backup(etcd.Cluster()))
				for range 5 {
					etcd.Put(undone, "undone")
				}
				c, err := guard.Open(guard.Config{Endpoints: etcd.Endpoints()})
				require.NoError(t, err)
				defer c.Close()
				w := c.WatchChanges(servicePrefix, nil)
				time.Sleep(3 * time.Second)

				heal := etcd.Inject(fault.BlackholeManager(etcd.Cluster(), 1))
				etcd.Inject(fault.Restore(etcd.Cluster()))
				for range 10 {
					etcd.Put("/elsewhere", "")
				}
				heal()

				time.Sleep(20 * time.Second)
				s := w.Snapshot()
				require.Len(t, s.Values, 1)
				require.Equal(t, "saved", s.Values[ownerKey].Value)
				require.Equal(t, 1, s.History)
				require.True(t, s.Healthy)
			})
		})
	}
}

// untilOutvoted is the longest time that a client stays with a dead cluster against its only configured member. It waits for 30 s, and
// counts the votes every 3 s.
const untilOutvoted = 33*time.Second + time.Millisecond

// runWithEachName runs body in virtual time with two endpoints of the member m0: the one that it advertises, and an alias.
func runWithEachName(t *testing.T, body func(t *testing.T, endpoint string)) {
	for _, name := range []string{"m0", "m0" + aliasSuffix} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { body(t, "http://"+name) })
		})
	}
}

// The only configured member loses its data, and comes back as a cluster of its own. A plain watch would keep its keys.
func TestOnlyConfiguredMemberDoesNotOutvoteItsCluster(t *testing.T) {
	runWithEachName(t, func(t *testing.T, endpoint string) {
		c := startTakeover(t, 2, "", endpoint)
		w := c.WatchChanges(servicePrefix, nil)
		time.Sleep(5 * time.Second)

		c.take(1)
		time.Sleep(time.Minute)
		c.alpha.Put(ownerKey, "still alpha")
		synctest.Wait()
		require.Equal(t, "still alpha", w.Snapshot().Values[ownerKey].Value)
		require.Zero(t, w.Snapshot().History)

		c.alpha.Stop()
		time.Sleep(untilOutvoted)
		require.Equal(t, "beta", w.Snapshot().Values[ownerKey].Value, "once the old cluster is gone, the configuration decides")
	})
}

// A member that loses its data may take the client's other connections with it, or cause an election. Neither means that the cluster is
// gone.
func TestOutageGivesOnlyConfiguredMemberNoMajority(t *testing.T) {
	outages := map[string]func(c *takeover){
		"the other members are away when the empty one appears": func(c *takeover) {
			c.taken.Store(1)
			defer c.alpha.Stop()()
			time.Sleep(20 * time.Second)
		},
		"the other members are away later": func(c *takeover) {
			c.take(1)
			time.Sleep(time.Minute)
			defer c.alpha.Stop()()
			time.Sleep(20 * time.Second)
		},
		"the empty member answers first after a long outage of the network": func(c *takeover) {
			c.take(1)
			defer c.alpha.Stop()()
			resume := c.beta.Stop()
			time.Sleep(time.Minute)
			resume()
			time.Sleep(time.Second)
		},
	}
	for name, outage := range outages {
		for _, isWatching := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s/watching=%t", name, isWatching), func(t *testing.T) {
				runWithEachName(t, func(t *testing.T, endpoint string) {
					c := startTakeover(t, 2, "", endpoint)
					if isWatching {
						c.WatchChanges(servicePrefix, nil)
					}
					require.Equal(t, "alpha", c.owner(t))
					time.Sleep(time.Minute)

					outage(c)
					time.Sleep(time.Minute)
					require.Equal(t, "alpha", c.owner(t))

					c.alpha.Stop()
					time.Sleep(untilOutvoted)
					require.Equal(t, "beta", c.owner(t), "once the old cluster is gone, the configuration decides")
				})
			})
		}
	}
}

func TestOnlyConfiguredMemberIsFollowedAtOnceIfAllMembersAreReplaced(t *testing.T) {
	runWithEachName(t, func(t *testing.T, endpoint string) {
		c := startTakeover(t, 2, "", endpoint)
		w := c.WatchChanges(servicePrefix, nil)
		time.Sleep(5 * time.Second)

		c.take(3)
		require.Equal(t, "beta", w.Snapshot().Values[ownerKey].Value)
	})
}
