package etcdtest_test

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/api/v3/version"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// survivesHungLeader makes the member that a cache watches the leader, hangs that member's disk, and writes a key. It reports whether the
// cache has the new value a minute later.
func survivesHungLeader(t *testing.T, seed uint64, open func(context.Context, []string) *Cache) (fresh bool) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		cache := open(t.Context(), etcd.Endpoints())
		watched := etcd.Watched()
		etcd.Inject(fault.MoveLeader(watched))
		require.Same(t, watched, etcd.Leader())

		etcd.Inject(fault.HangDisk(watched))
		etcd.Put("/limit", "18")
		time.Sleep(time.Minute)
		fresh = cache.Get("/limit") == "18"

		stored := must(etcd.Client(etcd.Leader()).Get(t.Context(), "/limit"))
		require.EqualValues(t, 1, stored.Kvs[0].Version, "Put writes once, although its first attempt times out")
	}, etcdtest.Options{Seed: seed})
	return fresh
}

// The cache that uses the reference manager stayed fresh with 30 of 30 seeds, and the cache with a plain watch never left the hung leader
// (etcd 3.7.4, two shared cores):
//
//	go test -v ./harness/etcdtest -run OnlyManagedCache -all
func TestOnlyManagedCacheSurvivesHungLeader(t *testing.T) {
	seeds := uint64(3)
	if testutil.IsNightly() {
		seeds = 30
	}
	for seed := range seeds {
		require.True(t, survivesHungLeader(t, seed, OpenCache), "seed %d", seed)
		require.False(t, survivesHungLeader(t, seed, openPlainCache), "seed %d", seed)
	}
}

func TestEveryFaultIsInjectedAndHealed(t *testing.T) {
	testutil.Long(t)
	// These faults wait for a message that the test's idle client does not send, so Run must report a miss, and nothing else.
	missing := strings.Fields(`ChangeAfterRead DelayWatch DropAnswer DropKeepAlives DropProgress DropProgressRequests DropWatchCreate
		FailRequest Failpoint HoldWrite LoseLeaseBeforeWrite LoseResponse RefuseRequest SilenceWatch StallRead WithholdEvents`)
	for _, kind := range faultkind.All {
		needsProgram := strings.HasPrefix(kind.Arguments, "MANAGER") || kind.Name == "DeleteParent"
		// Inject rejects these two faults, which only a trial of the scenario request-faults can use.
		if kind.Name == "RefuseConnections" || kind.Name == "ChangeAfterReadBusy" {
			continue
		}
		if needsProgram || kind.Is(faultkind.TLS|faultkind.Auth|faultkind.Job) || kind.Name == "Upgrade" {
			continue
		}
		t.Run(kind.Name, func(t *testing.T) {
			if slices.Contains(missing, kind.Name) && !isChild() {
				output := runChild(t, shell.TestPattern(t.Name()))
				require.Regexp(t, `etcdtest: `+kind.Name+`.* (tested nothing|was never evaluated)`, output)
				require.Equal(t, 1, strings.Count(output, "etcdtest: "), output)
				require.Contains(t, output, "the cluster works again")
				return
			}
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				client := etcd.Client()
				session := must(concurrency.NewSession(client))
				must(client.Put(t.Context(), "/own", "", clientv3.WithLease(session.Lease())))
				client.Watch(t.Context(), "/own")
				time.Sleep(10 * time.Second) // etcd changes the members only of a cluster that has been healthy for a while
				require.False(t, etcd.Faulted())
				etcd.Inject(fault.Backup(etcd.Cluster()))

				follower := etcd.Cluster().Followers()[0]
				heal := etcd.Inject(must(fault.Usual(kind.Name, follower.Ref(), []harness.Ref{etcd.Leader().Ref()})))
				require.True(t, etcd.Faulted())
				time.Sleep(3 * time.Second)
				heal()
				time.Sleep(10 * time.Second)

				require.NoError(t, Add(t.Context(), etcd.Client()))
				require.Equal(t, "1", etcd.Get("/counter"))
				t.Log("the cluster works again")
			})
		})
	}
}

// testClientFaults requires that faults aimed at client 1 hit the clients from etcd.Client, but neither the helper etcd.Put nor the clients
// of another cluster.
func testClientFaults(t *testing.T, etcd *etcdtest.Cluster) {
	client := etcd.Client()
	etcd.Inject(fault.RefuseRequest(etcd.Cluster(), 1, "Put"))
	etcd.Put("/counter", "1")
	require.ErrorIs(t, addBlindly(t.Context(), client), rpctypes.ErrTooManyRequests)

	heal := etcd.Inject(fault.BlackholeManager(etcd.Cluster(), 1))
	short, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, Add(short, client), context.DeadlineExceeded)
	require.Equal(t, "1", etcd.Get("/counter"))

	beta := etcd.StartAnother("beta")
	require.NoError(t, Add(t.Context(), beta.Client()))
	heal()
	require.NoError(t, Add(t.Context(), client))
	require.Equal(t, "2", etcd.Get("/counter"))
	require.Equal(t, "1", beta.Get("/counter"))

	client.Watch(t.Context(), "/counter")
	require.Equal(t, "m1", etcd.Watched().Name())
}

func TestFaultsHitClientOne(t *testing.T) {
	etcdtest.Run(t, testClientFaults, etcdtest.Options{Members: 1})
}

func TestStartServesLoopbackInParallel(t *testing.T) {
	testutil.SkipIfShort(t)
	versions := []string{"", ""}
	if testutil.IsNightly() && runtime.GOOS == "linux" {
		versions = append(versions, "3.5.21")
	}
	for _, v := range versions {
		t.Run(v, func(t *testing.T) {
			t.Parallel()
			etcd := etcdtest.Start(t, etcdtest.Options{Members: 1, Version: v})
			response := must(http.Get(etcd.Endpoints()[0] + "/version"))
			defer response.Body.Close()
			require.Contains(t, string(must(io.ReadAll(response.Body))), cmp.Or(v, version.Version))
			testClientFaults(t, etcd)
		})
	}
}

func TestClientStaysOnItsMember(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		follower := etcd.Cluster().Followers()[1]
		etcd.Client(follower).Watch(t.Context(), "/limit")
		require.Same(t, follower, etcd.Watched())
	})
}

func TestHeldRequestsContinueWhenHealed(t *testing.T) {
	for _, text := range []string{"HoldWrite(alpha, 1, Put)", "ChangeAfterRead(alpha, 1, Range)"} {
		etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
			heal := etcd.Inject(must(fault.Parse(text)))
			done := make(chan error)
			go func() { done <- addBlindly(t.Context(), etcd.Client()) }()
			time.Sleep(time.Second)
			etcd.Put("/counter", "7")

			heal()
			require.NoError(t, <-done)
			require.Equal(t, "1", etcd.Get("/counter"), text)
		})
	}
}

func TestCleanupHasAHealedCluster(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		t.Cleanup(func() { require.NoError(t, Add(context.Background(), client)) })
		etcd.Inject(fault.BlackholeManager(etcd.Cluster(), 1))
	})
}

func TestLibraryWithoutCloseNoticesNothing(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		go func() {
			for range client.Watch(context.Background(), "/limit") {
			}
			t.Error("the watch has ended")
		}()
		go func() {
			<-must(concurrency.NewSession(client)).Done()
			t.Error("the session has ended")
		}()
		go func() {
			for Add(context.Background(), client) == nil {
				time.Sleep(100 * time.Millisecond)
			}
			t.Error("a request has failed")
		}()
	})
}

func TestLeaseLostFollowsTheFaultsCluster(t *testing.T) {
	// The first fault misses on purpose, which fails the test although its only run passes.
	if !inChild(t, "FAIL", `--- PASS: \w+/healthy `, `etcdtest: LoseLease tested nothing`) {
		return
	}
	etcdtest.Chaos(t, func(t *testing.T, alpha *etcdtest.Cluster) {
		beta := alpha.StartAnother("beta")
		must(beta.Client().Grant(t.Context(), 60))

		beta.Inject(fault.LoseLease(alpha.Cluster()))
		require.False(t, beta.LeaseLost(), "alpha has no lease")

		alpha.Inject(fault.LoseLease(beta.Cluster()))
		require.True(t, beta.LeaseLost())
	}, etcdtest.Options{NoFaults: true})
}

func TestMoveLeaderWaitsForTheFaultsCluster(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, alpha *etcdtest.Cluster) {
		beta := alpha.StartAnother("beta")
		for _, m := range alpha.Cluster().Members() {
			alpha.Inject(fault.Kill(m))
		}

		successor := beta.Cluster().Followers()[0]
		alpha.Inject(fault.MoveLeader(successor))
		require.Same(t, successor, beta.Leader())
	})
}

func TestPutWritesOnceDuringAnOutage(t *testing.T) {
	for name, value := range map[string]string{"writes the value that the key has": "old", "writes another value": "new"} {
		t.Run(name, func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				etcd.Put("/a", "old")
				heal := etcd.Inject(fault.LoseQuorum(etcd.Cluster()))
				time.AfterFunc(15*time.Second, heal)

				etcd.Put("/a", value)

				kv := must(etcd.DirectClient().Get(t.Context(), "/a")).Kvs[0]
				require.Equal(t, value, string(kv.Value))
				require.EqualValues(t, 2, kv.Version)
			})
		})
	}
}
