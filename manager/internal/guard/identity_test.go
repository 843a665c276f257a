package guard_test

import (
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// configWithForeignMember adds an address to the member list of the cluster alpha, and routes that address to a member of the cluster
// other. The only endpoint in the returned config is alpha's real member.
func configWithForeignMember(alpha, other *testcluster.Fake, id uint64) guard.Config {
	alpha.ExtraMembers = []*pb.Member{{ID: id, Name: "m1", ClientURLs: []string{"http://advertised"}}}
	cfg := fakeConfig(alpha, guard.Options{})
	cfg.Username, cfg.Password = "user", "secret"
	cfg.DialOptions = []grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		if address == "advertised" {
			return other.Dial(ctx, "m0")
		}
		return alpha.Dial(ctx, address)
	})}
	return cfg
}

func TestForeignServerAtAdvertisedAddressIsRejected(t *testing.T) {
	for name, test := range map[string]struct {
		// cluster and member are the cluster id and the member id that the foreign server reports.
		cluster, member uint64
		passwords       int64
	}{
		"rejects a server with another cluster id before sending the password": {2, 2, 0},
		"rejects a server with another member id before sending the password":  {1, 3, 0},
		// Two separate clusters have the same ids if both use etcd's default names and addresses.
		"rejects a server that has the expected ids but other data": {1, 2, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				alpha, other := testcluster.StartFake(t, 1), testcluster.StartFake(t, 1)
				other.ClusterID, other.Members[0].ID = test.cluster, test.member
				alpha.Put(checkpointKey, encode(1))
				for value := range uint64(100) {
					other.Put(checkpointKey, encode(1000+value))
				}
				// Only known writes distinguish a server with the same ids, so hide its address until the watches have read their keys.
				alpha.DenyMemberList.Store(true)
				m := start(t, configWithForeignMember(alpha, other, 2))
				synctest.Wait()
				alpha.DenyMemberList.Store(false)
				time.Sleep(time.Minute)
				require.True(t, m.view().Healthy)
				require.Empty(t, m.stale("http://m0"), "the other server is no witness")

				resume := alpha.Stop()
				for range 120 {
					time.Sleep(time.Second)
					require.False(t, m.view().Healthy)
					require.Equal(t, map[string]uint64{"backup": 1}, m.view().Checkpoints)
				}
				_, reported := findError(m, func(e *guard.OpError) bool {
					return e.Endpoint == "http://advertised" && strings.Contains(e.Error(), "another server answers")
				})
				require.True(t, reported)
				require.Positive(t, other.Members[0].Dials.Load())
				if test.passwords == 0 {
					require.Zero(t, other.Members[0].Logins.Load())
				}
				resume()
				alpha.Put(checkpointKey, encode(2))
				time.Sleep(5 * time.Second)
				require.True(t, m.view().Healthy)
				require.Equal(t, map[string]uint64{"backup": 2}, m.view().Checkpoints)
				require.Zero(t, m.checkpoint.Snapshot().History)
			})
		})
	}
}

// A discovered server has the expected ids but a lower revision, and the watched prefixes have no keys to compare. The server could be the
// same cluster after a restore, or a different cluster. The client must not assume a restore unless a configured endpoint confirms it.
func TestRestoreDetectionNeedsConfiguredEndpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha, other := testcluster.StartFake(t, 1), testcluster.StartFake(t, 1)
		other.Members[0].ID = 2
		for range 10 {
			alpha.Put("/elsewhere", "")
		}
		other.Put(checkpointKey, encode(1))
		m := start(t, configWithForeignMember(alpha, other, 2))
		time.Sleep(10 * time.Second)
		alpha.Stop()
		time.Sleep(time.Minute)
		require.Empty(t, m.view().Checkpoints)
		require.Zero(t, m.checkpoint.Snapshot().History)
	})
}

func TestWatchFailsOverToDiscoveredMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 2)
		alpha.Put(checkpointKey, encode(1))
		cfg := fakeConfig(alpha, guard.Options{})
		cfg.Endpoints, cfg.Username, cfg.Password = cfg.Endpoints[:1], "user", "secret"
		m := start(t, cfg)
		time.Sleep(time.Minute)
		// Each iteration cuts the connections, so the client has to verify the identity of the discovered member again.
		for range 3 {
			alpha.Members[0].Refuse.Store(true)
			alpha.Cut()
			time.Sleep(5 * time.Second)
			require.True(t, m.view().Healthy)
			require.Equal(t, "http://m1", m.view().Endpoint)
		}
	})
}

func TestWithoutSyncUsesOnlyConfiguredEndpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 2)
		cfg := fakeConfig(alpha, guard.Options{WithoutSync: true})
		cfg.Endpoints = cfg.Endpoints[:1]
		m := start(t, cfg)
		time.Sleep(time.Minute)
		require.True(t, m.view().Healthy)
		require.Equal(t, cfg.Endpoints, m.Endpoints())
		require.Zero(t, alpha.Members[1].Dials.Load())
	})
}

// As in clientv3, a user name without a password means that the client does not log in, and the empty prefix means all keys.
func TestEmptyPasswordAndPrefixAreAccepted(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel() // The test spends most of its time waiting, so it can share the processors.
	endpoint := startSingle(t, "http", func(*embed.Config) {})
	putThrough(t, clientv3.Config{Endpoints: []string{endpoint}}, "a", "1")
	c, err := guard.Open(guard.Config{Endpoints: []string{endpoint}, Username: "user", Options: fastOptions()})
	require.NoError(t, err)
	defer c.Close()
	w := c.WatchChanges("", nil)
	testutil.Eventually(t, "the key", func() bool { return w.Snapshot().Values["a"].Value == "1" })
	putThrough(t, clientv3.Config{Endpoints: []string{endpoint}}, "\xff", "2")
	testutil.Eventually(t, "an event of the last key", func() bool { return w.Snapshot().Values["\xff"].Value == "2" })
	testutil.Eventually(t, "a probe", func() bool { return w.Snapshot().Confirmed })
}
