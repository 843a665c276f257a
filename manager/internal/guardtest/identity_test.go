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
	"github.com/stormwatch/stormwatch/manager/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// configWithForeignMember adds an address to alpha's member list at which a member of another cluster answers. The returned config lists
// alpha's only member.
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
		cluster, member uint64 // the ids of the other server
		passwords       int64
	}{
		"another cluster": {2, 2, 0},
		"another member":  {1, 3, 0},
		"the same ids":    {1, 2, 1}, // still a different server, as with two clusters that use default names and addresses
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				alpha, other := testcluster.StartFake(t, 1), testcluster.StartFake(t, 1)
				other.ClusterID, other.Members[0].ID = test.cluster, test.member
				alpha.Put(checkpointKey, encode(1))
				for value := range uint64(100) {
					other.Put(checkpointKey, encode(1000+value))
				}
				m := start(t, configWithForeignMember(alpha, other, 2))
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

// With nothing to compare but the revision, a server with the same ids that is behind could be the cluster after a restore. Only a
// configured endpoint can confirm that.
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
		for range 3 { // each round uses a new connection, which is verified again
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

// A user name alone, and the empty prefix for all keys, mean the same as in clientv3.
func TestEmptyPasswordAndPrefixAreAccepted(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel() // it mostly waits
	endpoint := startSingle(t, "http", func(*embed.Config) {})
	putThrough(t, clientv3.Config{Endpoints: []string{endpoint}}, "a", "1")
	c, err := guard.Open(guard.Config{Endpoints: []string{endpoint}, Username: "user", Options: fastOptions()})
	require.NoError(t, err)
	defer c.Close()
	w := c.Watch("", nil)
	testutil.Eventually(t, "the key", func() bool { return w.Snapshot().Values["a"].Value == "1" })
	putThrough(t, clientv3.Config{Endpoints: []string{endpoint}}, "\xff", "2")
	testutil.Eventually(t, "an event of the last key", func() bool { return w.Snapshot().Values["\xff"].Value == "2" })
	testutil.Eventually(t, "a probe", func() bool { return w.Snapshot().Confirmed })
}
