package failover_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/failover"
)

// Until the election, a follower forwards renewals to the frozen leader, and fails them after 7 s. A visit to that leader would cost at
// least two intervals more.
func TestRenewalsAvoidFormerLeader(t *testing.T) {
	for name, interval := range map[string]time.Duration{"already left": time.Second, "not left yet": 4 * time.Second} {
		t.Run(name, func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				var leases []<-chan *clientv3.LeaseKeepAliveResponse
				for turn := range 3 {
					c := open(t, etcd.Config(etcd.Cluster().Followers()[0]), interval)
					leases = append(leases, keepAlive(t, c.Client))
					c.SetEndpoints(etcd.Endpoints()...)
					time.Sleep(10 * time.Millisecond)
					turnTo(t, c.Client, etcd.Cluster().Members()[turn])
				}
				time.Sleep(5300 * time.Millisecond) // the second renewals are about to be sent
				for _, renewals := range leases {
					<-renewals
				}

				etcd.Inject(fault.Freeze(etcd.Leader()))
				frozen := time.Now()
				for _, renewals := range leases {
					require.NotNil(t, <-renewals, "the lease has expired")
					require.InDelta(t, 8, time.Since(frozen).Seconds(), 1)
				}
			})
		})
	}
}

// The leader freezes before the first probe, so the client never learns its term.
func TestRenewalsAvoidLeaderThatNeverAnswered(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		config := etcd.Config(etcd.Cluster().Followers()[0])
		config.DialTimeout = time.Minute // it limits the first renewal
		c := open(t, config, time.Second)
		keepAlive(t, c.Client)
		lease, err := c.Grant(t.Context(), 60)
		require.NoError(t, err)
		c.SetEndpoints(etcd.Endpoints()...)
		time.Sleep(100 * time.Millisecond)

		etcd.Inject(fault.Freeze(etcd.Leader()))
		frozen := time.Now()
		renewals, err := c.KeepAlive(t.Context(), lease.ID)
		require.NoError(t, err)
		require.NotNil(t, <-renewals, "the lease has expired")
		require.InDelta(t, 8, time.Since(frozen).Seconds(), 1)
	})
}

// The new leader's last answer is from the old term, but only that member can renew a lease.
func TestRenewalsFindLeaderThatHangsAfterElection(t *testing.T) {
	testutil.Long(t)
	for _, interval := range []time.Duration{time.Second, 10 * time.Second} {
		t.Run(interval.String(), func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				former := etcd.Leader()
				next := etcd.Cluster().Followers()[0]
				c := open(t, etcd.Config(former), interval)
				session, err := concurrency.NewSession(c.Client, concurrency.WithTTL(60))
				require.NoError(t, err)
				time.Sleep(100 * time.Millisecond)
				c.SetEndpoints(etcd.Endpoints()...)
				time.Sleep(10 * time.Second)

				writer := etcd.Client(former)
				_, err = writer.MoveLeader(t.Context(), next.Status().ID)
				require.NoError(t, err)
				keepSending(t, writer, clientv3.OpPut("/other", "x"), 10, time.Second)
				heal := etcd.Inject(fault.HangApply(next))
				defer heal()
				time.Sleep(90 * time.Second)
				require.NoError(t, session.Ctx().Err())
			})
		})
	}
}

// The caller's deadline ends a renewal on a follower that the client has yet to leave. That is no reason to return there.
func TestMissedDeadlineSendsNoRenewalBack(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		follower := etcd.Cluster().Followers()[0]
		c := open(t, etcd.Config(follower))
		lease, err := c.Grant(t.Context(), 60)
		require.NoError(t, err)
		time.Sleep(2 * time.Second) // the probes learn the term

		etcd.Inject(fault.Freeze(follower))
		_, err = c.KeepAliveOnce(within(t, time.Second), lease.ID)
		require.ErrorIs(t, err, context.DeadlineExceeded)

		c.SetEndpoints(etcd.Endpoints()...)
		time.Sleep(promised)
		require.Len(t, c.moves(), 1)

		_, err = c.KeepAliveOnce(within(t, time.Second), lease.ID)
		require.NoError(t, err)
	})
}

// keepAlive renews a new lease every 5 s.
func keepAlive(t *testing.T, c *clientv3.Client) <-chan *clientv3.LeaseKeepAliveResponse {
	t.Helper()
	lease, err := c.Grant(t.Context(), 15)
	require.NoError(t, err)
	renewals, err := c.KeepAlive(t.Context(), lease.ID)
	require.NoError(t, err)

	time.Sleep(10 * time.Millisecond) // the stream opens
	return renewals
}

// clientv3 ends a session whose first renewal takes a second longer than DialTimeout. No member is better than the others.
func TestNewSessionsSurviveSlowCluster(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		config := etcd.Config()
		config.DialTimeout = 5 * time.Second
		var plain, protected []*clientv3.Client
		for range 12 {
			plain = append(plain, newClient(t, config))
			protected = append(protected, newClient(t, failover.Protect(config)))
		}
		keepSending(t, etcd.Client(), clientv3.OpPut("/other", "x"), 5, time.Minute)
		for _, m := range etcd.Cluster().Members() {
			etcd.Inject(fault.SlowDisk(m, 300*time.Millisecond))
		}
		time.Sleep(3 * time.Second)

		var plainLost, protectedLost atomic.Int64
		var sessions sync.WaitGroup
		for i := range plain {
			sessions.Go(func() { countLostSession(t, plain[i], &plainLost) })
			sessions.Go(func() { countLostSession(t, protected[i], &protectedLost) })
			time.Sleep(370 * time.Millisecond)
		}
		sessions.Wait()

		require.Less(t, plainLost.Load(), int64(len(plain)/2), "the cluster is too slow for a comparison")
		require.LessOrEqual(t, protectedLost.Load(), plainLost.Load()+2)
	}, etcdtest.Options{Auth: true})
}

// A member that takes that long for a login would not answer a probe in time either.
func TestRenewalSkipsWaitAfterSlowLogin(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		plain := newClient(t, etcd.Config())
		protected := open(t, etcd.Config(), time.Minute) // on such a link, a probe delays what follows it
		lease, err := plain.Grant(t.Context(), 600)
		require.NoError(t, err)
		for _, m := range etcd.Cluster().Members() {
			etcd.Inject(fault.DelayClients(m, 260*time.Millisecond))
		}

		renewalTime := func(c *clientv3.Client) time.Duration {
			began := time.Now()
			_, err := c.KeepAliveOnce(t.Context(), lease.ID)
			require.NoError(t, err)
			return time.Since(began)
		}
		const wait = 500 * time.Millisecond
		require.Less(t, renewalTime(protected.Client), renewalTime(plain)+wait)
	}, etcdtest.Options{Auth: true})
}

func countLostSession(t *testing.T, c *clientv3.Client, lost *atomic.Int64) {
	session, err := concurrency.NewSession(c)
	if !assert.NoError(t, err) {
		return
	}

	select {
	case <-session.Done():
		lost.Add(1)
	case <-time.After(10 * time.Second):
	}
}
