package etcdtest_test

import (
	"context"
	"crypto/tls"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// inRunAndStart runs body twice, in virtual time with Run and in real time with Start. The cluster has one member, which requires TLS and a
// login.
func inRunAndStart(t *testing.T, body func(*testing.T, *etcdtest.Cluster)) {
	options := etcdtest.Options{Members: 1, TLS: true, Auth: true}
	t.Run("Run", func(t *testing.T) { etcdtest.Run(t, body, options) })
	t.Run("Start", func(t *testing.T) {
		testutil.SkipIfShort(t)
		body(t, etcdtest.Start(t, options))
	})
}

func requireCutOff(t *testing.T, client *clientv3.Client) {
	t.Helper()
	short, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, Add(short, client), context.DeadlineExceeded)
}

func TestSetupBypassesFaults(t *testing.T) {
	inRunAndStart(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Inject(fault.BlackholeManager(etcd.Cluster(), 1))
		requireCutOff(t, etcd.Client())
		require.Equal(t, map[string]string{}, etcd.List(""))

		for range 2 { // The second round shows that a new direct client works after the first was closed.
			direct := etcd.DirectClient()
			session := must(concurrency.NewSession(direct))
			changes := direct.Watch(t.Context(), "/s/a")
			must(direct.Put(t.Context(), "/s/a", "1", clientv3.WithLease(session.Lease())))
			require.Len(t, (<-changes).Events, 1)
			_ = direct.Close()
			drain(changes)
			<-session.Done()
		}

		etcd.Put("/s/ab", "")
		etcd.Put("/t", "3")
		require.Equal(t, map[string]string{"/s/a": "1", "/s/ab": ""}, etcd.List("/s/"))
		etcd.Delete("/s/a")
		etcd.Delete("/none")
		require.Equal(t, map[string]string{"/s/ab": "", "/t": "3"}, etcd.List(""))
	})
}

func TestDirectClientEndsManyWatchesAtOnce(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		direct := etcd.DirectClient()
		remaining := direct.Watch(t.Context(), "/k")
		ctx, cancel := context.WithCancel(t.Context())
		for range 2000 {
			direct.Watch(ctx, "/k")
		}

		cancel()
		synctest.Wait()
		etcd.Put("/k", "v")
		synctest.Wait()
		select {
		case response := <-remaining:
			require.Len(t, response.Events, 1)
		default:
			t.Fatal("the remaining watch is silent")
		}
	}, etcdtest.Options{Members: 1})
}

func TestDirectClientFollowsTheLeader(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		direct := etcd.DirectClient()
		session := must(concurrency.NewSession(direct, concurrency.WithTTL(10)))
		changes := direct.Watch(t.Context(), "/k")
		for i, stop := range []func(harness.Referrer) fault.Fault{fault.Kill, fault.HangDisk} {
			heal := etcd.Inject(stop(etcd.Leader()))
			must(direct.Txn(t.Context()).Then(clientv3.OpPut("/k", "v", clientv3.WithLease(session.Lease()))).Commit())
			require.EqualValues(t, i+1, (<-changes).Events[0].Kv.Version)

			time.Sleep(20 * time.Second)
			require.Len(t, must(direct.Get(t.Context(), "/k")).Kvs, 1)
			require.Empty(t, changes)
			heal()
		}
	})
}

func TestSlowDeleteSparesARecreatedKey(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Put("/key", "old")
		client := etcd.Client(etcd.Cluster().Followers()[0])
		changes := client.Watch(t.Context(), "/key")
		go func() {
			<-changes
			must(client.Put(t.Context(), "/key", "new"))
		}()
		etcd.Inject(fault.SlowApply(etcd.Leader(), 3*time.Second))
		etcd.Delete("/key")
		time.Sleep(time.Minute)
		require.Equal(t, "new", etcd.Get("/key"))
	})
}

func TestListAndDeleteAreSteps(t *testing.T) {
	sizes := map[int]bool{}
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Put("/s/a", "1")
		etcd.Race(func() {
			must(etcd.DirectClient().Put(t.Context(), "/other", ""))
			etcd.Delete("/s/a")
		}, func() { sizes[len(etcd.List("/s/"))] = true })
		require.False(t, etcd.Faulted())
	}, etcdtest.Options{Strict: true})
	require.Equal(t, map[int]bool{0: true, 1: true}, sizes)
}

func TestFaultsHitOneInstance(t *testing.T) {
	inRunAndStart(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		require.Same(t, etcd, etcd.Instance(2).Instance(1))
		clients := []*clientv3.Client{etcd.Client(), must(clientv3.New(etcd.Instance(2).Config()))}
		defer clients[1].Close()
		require.NoError(t, clients[1].Sync(t.Context()))
		require.Equal(t, etcd.Instance(2).Endpoints(), clients[1].Endpoints())
		clients[1].Watch(t.Context(), "/key")
		require.Equal(t, "m1", etcd.Watched().Name())

		for i, client := range clients {
			rival := clients[1-i]
			etcd.Inject(fault.RefuseRequest(etcd.Cluster(), i+1, "Put"))
			require.NoError(t, addBlindly(t.Context(), rival))
			require.ErrorIs(t, addBlindly(t.Context(), client), rpctypes.ErrTooManyRequests)

			heal := etcd.Inject(fault.BlackholeManager(etcd.Cluster(), i+1))
			requireCutOff(t, client)
			require.NoError(t, Add(t.Context(), rival))
			heal()
		}
	})
}

func TestSecureClusterNeedsCurrentCredentials(t *testing.T) {
	inRunAndStart(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		config := etcd.Config()
		config.Username = ""
		anonymous := must(clientv3.New(config))
		defer anonymous.Close()
		require.ErrorIs(t, Add(t.Context(), anonymous), rpctypes.ErrUserEmpty)

		config.TLS.Certificates = nil
		stranger := must(clientv3.New(config))
		defer stranger.Close()
		requireCutOff(t, stranger)

		old := etcd.Client()
		etcd.Inject(fault.ChangePassword(etcd.Cluster()))
		require.ErrorContains(t, Add(t.Context(), old), "authentication failed")
		etcd.Inject(fault.RotateCertificates(etcd.Cluster()))
		require.NoError(t, Add(t.Context(), etcd.Client()))
		require.NoError(t, (*cluster.Cluster)(etcd.Cluster()).DisableAuth(t.Context()))
		require.NoError(t, Add(t.Context(), etcd.Client()))
	})
}

func TestExploreFaultsASecureInstance(t *testing.T) {
	var values []string
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Race(func() { _, _ = etcd.Instance(2).Client().Put(t.Context(), "/key", "1") })
		values = append(values, etcd.Get("/key"))
	}, etcdtest.Options{TLS: true, Auth: true, DelayWrites: true, Strict: true})
	require.Equal(t, []string{"1", "", "1", "1"}, values, "without a fault, refused, lost, delayed")
}

func TestLaterExploreHasItsOwnSubtest(t *testing.T) {
	if inChild(t, "FAIL", `PASS: \w+/in-order `, `PASS: \w+/call-2/in-order `, `again: .*/\^call-3\$/\^B@2\$`) {
		exploreAdd(t, Add, etcdtest.Options{Runs: 1})
		exploreAdd(t, Add, etcdtest.Options{Runs: 1})
		exploreAdd(t, addBlindly)
	}
}

// The comment of Cluster.Config shows this call.
func TestTLSClusterOffersPEMFiles(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		certificate, key, _, err := etcd.Cluster().Certificates().ClientFiles()
		require.NoError(t, err)
		_, err = tls.LoadX509KeyPair(certificate, key)
		require.NoError(t, err)
	}, etcdtest.Options{Members: 1, TLS: true})
}
