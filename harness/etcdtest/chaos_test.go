package etcdtest_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager"
)

// The tests in this file check that Chaos passes correct code.

type chaosBody = func(*testing.T, *etcdtest.Cluster)

// passesChaos requires that body passes a Chaos test. The flag -all replaces o.Runs by the larger default number of runs.
func passesChaos(t *testing.T, o etcdtest.Options, body chaosBody) {
	t.Helper()
	testutil.SkipIfShort(t)
	if testutil.IsNightly() {
		o.Runs = 0
	}
	etcdtest.Chaos(t, body, o)
}

func requireFreshView(t *testing.T, etcd *etcdtest.Cluster, view func() map[string]string) {
	etcd.Put("/s/b", "2")
	etcd.Eventually(15*time.Second, func() bool { return view()["/s/b"] == "2" })
	etcd.Delete("/s/a")
	etcd.Settle()
	require.Equal(t, etcd.List("/s/"), view())
}

func cacheBody(bug flaw) chaosBody {
	return func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Put("/s/a", "1")
		requireFreshView(t, etcd, mirrorKeys(t.Context(), etcd.Client(), bug))
	}
}

func registryBody(bug flaw) chaosBody {
	return func(t *testing.T, etcd *etcdtest.Cluster) {
		go stayRegistered(t.Context(), etcd.Client(), bug)
		etcd.Eventually(15*time.Second, func() bool { return len(etcd.List("/nodes/")) == 1 })
		etcd.Settle()
		require.Len(t, etcd.List("/nodes/"), 1)
	}
}

// lockBody returns a test in which two instances compete for a lock. The test fails if both hold the lock at once, unless excused returns
// true.
func lockBody(excused func(*etcdtest.Cluster) bool) chaosBody {
	return func(t *testing.T, etcd *etcdtest.Cluster) {
		var holders atomic.Int64
		hold := func(instance int) {
			session, err := concurrency.NewSession(etcd.Instance(instance).Client(), concurrency.WithTTL(5))
			if err != nil {
				return
			}
			defer session.Close()
			if concurrency.NewMutex(session, "/lock").Lock(t.Context()) != nil {
				return
			}

			defer holders.Add(-1)
			if holders.Add(1) > 1 && !excused(etcd) {
				t.Fatal("two holders")
			}
			time.Sleep(20 * time.Second)
		}
		etcd.Race(func() { hold(1) }, func() { hold(2) })
	}
}

// The whole search, of 237 runs, took 9 s of processor time (etcd 3.7.4, two shared cores):
//
//	go test -v ./harness/etcdtest -run ChaosPassesCache -all
func TestChaosPassesCache(t *testing.T) {
	testutil.Long(t)
	passesChaos(t, etcdtest.Options{Runs: 15}, cacheBody(flawless))
}

func TestChaosPassesWithTLSAndLogin(t *testing.T) {
	testutil.Long(t)
	passesChaos(t, etcdtest.Options{Runs: 2, TLS: true, Auth: true}, cacheBody(flawless))
}

func TestChaosPassesRegistry(t *testing.T) {
	testutil.Long(t)
	// The fault "overtaken" is left out because it exposes a real bug in stayRegistered: a late write puts the key back under an old lease.
	// TestChaosFindsBugs covers that bug.
	options := etcdtest.Options{Runs: 2, Members: 3, ExpireLeases: true, DelayWrites: true, Without: "overtaken"}
	passesChaos(t, options, registryBody(flawless))
}

func TestChaosPassesLock(t *testing.T) {
	testutil.Long(t)
	passesChaos(t, etcdtest.Options{Runs: 20}, lockBody((*etcdtest.Cluster).LeaseLost))
}

func TestChaosPassesElection(t *testing.T) {
	testutil.Long(t)
	passesChaos(t, etcdtest.Options{Runs: 3}, func(t *testing.T, etcd *etcdtest.Cluster) {
		var leaders atomic.Int64
		go campaign(t.Context(), etcd.Client(), &leaders)
		go campaign(t.Context(), etcd.Instance(2).Client(), &leaders)
		etcd.Eventually(15*time.Second, func() bool { return leaders.Load() == 1 })
		etcd.Settle()
		require.EqualValues(t, 1, leaders.Load())
	})
}

func TestChaosKeepsLeaseForItsTTL(t *testing.T) {
	passesChaos(t, etcdtest.Options{Runs: 12}, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		lease, err := client.Grant(t.Context(), 60)
		began := time.Now()
		if err == nil {
			_, err = client.Put(t.Context(), "/leader", "me", clientv3.WithLease(lease.ID))
		}
		if err != nil {
			require.True(t, etcd.Faulted(), err)
			return
		}

		_, _ = client.KeepAliveOnce(t.Context(), lease.ID)
		expired := time.Since(began) > time.Minute
		require.Equal(t, expired, etcd.Get("/leader") == "")
		require.Equal(t, expired, etcd.LeaseLost())
		require.True(t, etcd.Faulted() || time.Since(began) < 100*time.Millisecond, "a delay is a fault")
	})
}

func TestNoFaultFollowsSettle(t *testing.T) {
	passesChaos(t, etcdtest.Options{Runs: 10}, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		_, _ = client.Get(t.Context(), "/before")
		etcd.Settle()

		settled := time.Now()
		must(client.Put(t.Context(), "/after", ""))
		require.Less(t, time.Since(settled), 100*time.Millisecond)
	})
}

func plainValues(s manager.Snapshot) map[string]string {
	values := map[string]string{}
	for key, v := range s.Values {
		values[key] = v.Value
	}
	return values
}

// everyFault lists all kinds of faults except late-login, which needs a cluster with authentication.
var everyFault = strings.Replace(strings.Join(chaos.KindNames(), " "), "late-login", "", 1)

func TestChaosPassesManagedCache(t *testing.T) {
	testutil.Long(t)
	passesChaos(t, etcdtest.Options{Runs: 4, Members: 3, With: everyFault}, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Put("/s/a", "1")
		requireFreshView(t, etcd, OpenCache(t.Context(), etcd.Endpoints()).All)
	})
}

func TestChaosPassesManager(t *testing.T) {
	testutil.Long(t)
	passesChaos(t, etcdtest.Options{Runs: 4, Members: 3, With: everyFault}, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Put("/s/a", "1")
		registration := manager.Registration{Keys: []manager.KeyValue{{Key: "/nodes/a", Value: "up"}}}
		m := must(manager.New(manager.Config{Prefixes: []string{"/s/"}, Registration: registration}))
		defer m.Close()
		require.NoError(t, m.Apply(t.Context(), []manager.Target{{Cluster: "alpha", Endpoints: etcd.Endpoints()}}))

		requireFreshView(t, etcd, func() map[string]string {
			view, _ := m.View("alpha")
			return plainValues(view.Prefixes["/s/"])
		})
		require.Equal(t, "up", etcd.Get("/nodes/a"))
	})
}
