package manager_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestLeaseOutlivesDisruption(t *testing.T) {
	testutil.Long(t)
	for name, disruptions := range map[string]func(service, *etcdtest.Cluster){
		"keeps the lease while all members apply writes slowly": func(_ service, etcd *etcdtest.Cluster) {
			for _, m := range etcd.Cluster().Members() {
				defer etcd.Inject(fault.SlowApply(m, 3*time.Second))()
			}
			time.Sleep(90 * time.Second)
		},
		"keeps the lease when all connections become half-open": func(_ service, etcd *etcdtest.Cluster) {
			for _, m := range etcd.Cluster().Members() {
				etcd.Inject(fault.HalfOpen(m))
			}
		},
		"keeps the lease through four outages of 22 s each": func(_ service, etcd *etcdtest.Cluster) {
			for n := range 4 {
				heal := etcd.Inject(fault.BlackholeManager(etcd.Cluster(), 1))
				time.Sleep(22 * time.Second)
				heal()
				time.Sleep(time.Duration(20+4*n) * time.Second)
			}
		},
		"keeps the lease when the password and the certificates change and the tokens expire": func(s service, etcd *etcdtest.Cluster) {
			c := etcd.Cluster()
			for _, f := range []harness.Fault{fault.ChangePassword(c), fault.RotateCertificates(c), fault.ExpireTokens(c)} {
				etcd.Inject(f)
				time.Sleep(20 * time.Second)
				s.reload(serviceTarget(etcd))
				time.Sleep(10 * time.Second)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				s := start(t, serviceTarget(etcd))
				time.Sleep(5 * time.Second)
				before := leaseOfOwnKey(t, etcd)

				disruptions(s, etcd)
				time.Sleep(50 * time.Second)
				require.Equal(t, before, leaseOfOwnKey(t, etcd))
				require.True(t, s.view().Healthy)
				require.Zero(t, s.view().History)
			}, secured)
		})
	}
}

func leaseOfOwnKey(t *testing.T, etcd *etcdtest.Cluster) int64 {
	resp, err := etcd.DirectClient().Get(t.Context(), ownKey)
	require.NoError(t, err)
	require.Len(t, resp.Kvs, 1)
	return resp.Kvs[0].Lease
}

func TestLoginsAreRare(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		target := serviceTarget(etcd)
		logins := countCalls(&target, "Authenticate")
		s := start(t, target)
		time.Sleep(time.Minute)
		require.EqualValues(t, 3, logins.Swap(0), "one for each member")

		etcd.Inject(fault.ChangePassword(etcd.Cluster()))
		for range 120 {
			time.Sleep(time.Second / 2)
			_, err := s.handle().Client(t.Context())
			require.Error(t, err)
		}
		require.LessOrEqual(t, logins.Load(), int64(40), "with an outdated password")
	}, withLogin)
}

func TestFullEtcdDeletesDroppedKeyUnlessReplaced(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		s := start(t, serviceTarget(etcd))
		require.NoError(t, s.SetRegistration(registration(ownKey, "/ready/1")))
		time.Sleep(time.Second)
		etcd.Inject(fault.Alarm(etcd.Cluster()))
		// Wait until the manager is due to rewrite its heartbeat key, which etcd refuses because it is out of space.
		time.Sleep(40 * time.Second)

		require.NoError(t, s.SetRegistration(registration(ownKey)))
		time.Sleep(10 * time.Second)
		require.Empty(t, etcd.Get("/ready/1"))

		require.NoError(t, s.SetRegistration(registration("/instances/renamed")))
		time.Sleep(10 * time.Second)
		require.NotEmpty(t, etcd.Get(ownKey))
	}, oneMember)
}
