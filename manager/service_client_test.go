package manager_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager"
)

func TestClientOutlivesConfiguredMember(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		configured := etcd.Leader()
		client := start(t, serviceTarget(etcd, configured)).client()
		time.Sleep(5 * time.Second)

		etcd.Inject(fault.Kill(configured))
		time.Sleep(2 * time.Minute)
		put(t, client, key, "written")
		require.ElementsMatch(t, etcd.Endpoints(), client.Endpoints())
	}, secured)
}

func TestClientUsesDiscoveredMembersOnlyWhileConfiguredOneFails(t *testing.T) {
	for name, breaks := range map[string]func(harness.Referrer) fault.Fault{
		"uses the other members only while the configured one is down":       fault.Kill,
		"uses the other members only while the configured one is isolated":   fault.Isolate,
		"uses the other members only while the configured one is blackholed": fault.Blackhole,
	} {
		t.Run(name, func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				configured := etcd.Cluster().Followers()[0]
				target := serviceTarget(etcd, configured)
				client := start(t, target).client()
				time.Sleep(10 * time.Second)
				require.Equal(t, target.Endpoints, client.Endpoints())

				heal := etcd.Inject(breaks(configured))
				etcd.Put(key, "missed")
				time.Sleep(10 * time.Second)
				require.ElementsMatch(t, etcd.Endpoints(), client.Endpoints())
				time.Sleep(time.Minute)
				require.ElementsMatch(t, etcd.Endpoints(), client.Endpoints())

				heal()
				time.Sleep(10 * time.Second)
				require.Equal(t, target.Endpoints, client.Endpoints())
			})
		})
	}
}

func TestClientLogsInAfterRestore(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		for range 100 {
			// These writes raise the raft index, which is part of the client's auth token. The restored cluster will not reach that index.
			etcd.Put("/elsewhere", "")
		}
		client := start(t, serviceTarget(etcd)).client()
		time.Sleep(5 * time.Second)

		etcd.Inject(fault.Backup(etcd.Cluster()))
		etcd.Inject(fault.Restore(etcd.Cluster()))
		time.Sleep(10 * time.Second)
		put(t, client, key, "written")
	}, withLogin)
}

// A watch stream keeps the auth token with which it was opened. If the client logged in again, the old token would expire unused, and new
// watches on the stream would fail. So faults on other members must not cause another login.
func TestClientOpensWatchesAfterTokenLifetime(t *testing.T) {
	testutil.Long(t)
	for name, disruptions := range map[string]func(etcd *etcdtest.Cluster, other *harness.Member) (heal func()){
		"opens a watch seven minutes later if there was no fault": func(*etcdtest.Cluster, *harness.Member) func() { return func() {} },
		"opens a watch seven minutes after another member was frozen": func(etcd *etcdtest.Cluster, other *harness.Member) func() {
			return etcd.Inject(fault.Freeze(other))
		},
		"opens a watch seven minutes after a reconnect on a slow link": func(etcd *etcdtest.Cluster, other *harness.Member) func() {
			heal := etcd.Inject(fault.DelayManager(etcd.Cluster(), 1, 1100*time.Millisecond))
			healReset := etcd.Inject(fault.Reset(other))
			time.Sleep(time.Second)
			healReset()
			time.Sleep(40 * time.Second)
			return heal
		},
	} {
		t.Run(name, func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				client := start(t, serviceTarget(etcd)).client()
				time.Sleep(100 * time.Millisecond)
				first := <-client.Watch(t.Context(), key, clientv3.WithCreatedNotify())
				require.NoError(t, first.Err())
				time.Sleep(10 * time.Second)

				heal := disruptions(etcd, otherMember(t, etcd, first.Header.MemberId))
				time.Sleep(8 * time.Second)
				heal()
				for range 7 {
					time.Sleep(time.Minute)
					put(t, client, key, "written")
				}
				later := <-client.Watch(t.Context(), key, clientv3.WithCreatedNotify())
				require.NoError(t, later.Err())
			}, withLogin)
		})
	}
}

// otherMember returns a member of the cluster whose member id is not id.
func otherMember(t *testing.T, etcd *etcdtest.Cluster, id uint64) *harness.Member {
	list, err := etcd.DirectClient().MemberList(t.Context())
	require.NoError(t, err)
	for _, listed := range list.Members {
		for _, m := range etcd.Cluster().Members() {
			if listed.ID != id && strings.HasSuffix(listed.Name, m.Name()) {
				return m
			}
		}
	}
	require.FailNow(t, "the cluster has only one member")
	return nil
}

func TestFirstCallersShareOneAttempt(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Inject(fault.BlackholeManager(etcd.Cluster(), 1))
		c := start(t, serviceTarget(etcd)).handle()

		begun := time.Now()
		var callers sync.WaitGroup
		for range 10 {
			callers.Go(func() {
				_, err := c.Client(t.Context())
				assert.Error(t, err)
			})
		}
		callers.Wait()
		require.Equal(t, 5*time.Second, time.Since(begun))
	}, withLogin)
}

func TestSessionSurvivesRollingRestart(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		session, err := concurrency.NewSession(start(t, serviceTarget(etcd)).client())
		require.NoError(t, err)

		etcd.Inject(fault.RollingRestart(etcd.Cluster()))
		time.Sleep(90 * time.Second)
		require.NoError(t, session.Ctx().Err())
	}, secured)
}

func TestSessionEndsWhenItsClusterIsOutvoted(t *testing.T) {
	runTwo(t, func(t *testing.T, alpha, beta *etcdtest.Cluster) {
		heal := alpha.Inject(fault.BlackholeManager(alpha.Cluster(), 1))
		s := start(t, mixedTarget(beta.Endpoints()[:1], alpha.Endpoints()))
		session, err := concurrency.NewSession(s.client())
		require.NoError(t, err)
		time.Sleep(5 * time.Second)

		heal()
		time.Sleep(40 * time.Second)
		s.requireValue("alpha")
		require.Error(t, session.Ctx().Err())
	})
}

func TestCloseEndsEverythingInFlight(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		s := start(t, serviceTarget(etcd, etcd.Leader()))
		handle, client := s.handle(), s.client()
		events := client.Watch(t.Context(), key)
		time.Sleep(5 * time.Second)

		etcd.Inject(fault.BlackholeManager(etcd.Cluster(), 1))
		s.reload(serviceTarget(etcd))
		var calls sync.WaitGroup
		calls.Go(func() { _, _ = client.Put(t.Context(), key, "") })
		calls.Go(func() { _, _ = handle.Get(t.Context(), key) })
		calls.Go(func() { <-events })
		time.Sleep(time.Second)

		begun := time.Now()
		require.NoError(t, s.Close())
		calls.Wait()
		require.LessOrEqual(t, time.Since(begun), manager.Config{}.CloseBound())
	}, secured)
}
