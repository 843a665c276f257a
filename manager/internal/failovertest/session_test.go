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

// When the leader freezes, a follower keeps forwarding lease renewals to the leader until the election, and fails those renewals after 7 s.
// The client must not retry them on the frozen leader, which would cost at least two more probe intervals.
func TestRenewalsAvoidFormerLeader(t *testing.T) {
	for name, interval := range map[string]time.Duration{
		"renews in about 8 s if the probes have already ruled out the frozen leader": time.Second,
		"renews in about 8 s if the probes have not yet ruled out the frozen leader": 4 * time.Second,
	} {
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
				// Wait until just before each client sends its second lease renewal.
				time.Sleep(5300 * time.Millisecond)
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

// The leader freezes before the client's first probe, so the client never learns the leader's raft term. Failed lease renewals must still
// not be retried on that member.
func TestRenewalsAvoidLeaderThatNeverAnswered(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		config := etcd.Config(etcd.Cluster().Followers()[0])
		// clientv3 derives the time limit for the first renewal of a lease from DialTimeout.
		config.DialTimeout = time.Minute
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

// A member wins an election and then its apply loop hangs, so its last answer to a probe is from the old raft term. The client must still
// send its lease renewals to that member, because no other member can renew a lease.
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

// A lease renewal on a frozen follower fails because the caller's deadline passes, before the client has left that follower. Once the
// client has left, the failure must not make the client send the next renewal to the frozen follower.
func TestMissedDeadlineSendsNoRenewalBack(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		follower := etcd.Cluster().Followers()[0]
		c := open(t, etcd.Config(follower))
		lease, err := c.Grant(t.Context(), 60)
		require.NoError(t, err)
		// Wait for the first probes, from which the client learns the follower's raft term.
		time.Sleep(2 * time.Second)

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

// keepAlive grants a lease with a TTL of 15 s, which the client then renews every 5 s. It returns the channel of renewal responses.
func keepAlive(t *testing.T, c *clientv3.Client) <-chan *clientv3.LeaseKeepAliveResponse {
	t.Helper()
	lease, err := c.Grant(t.Context(), 15)
	require.NoError(t, err)
	renewals, err := c.KeepAlive(t.Context(), lease.ID)
	require.NoError(t, err)

	// Give the client time to open its lease renewal stream.
	time.Sleep(10 * time.Millisecond)
	return renewals
}

// clientv3 ends a session if the first lease renewal takes longer than DialTimeout plus 1 s. Here all members are equally slow, so moving
// cannot help. Clients with failover.Protect must lose hardly more new sessions than plain clients.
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

// A new lease renewal stream normally waits up to 500 ms for its member to apply the client's login. If the login itself took longer than
// that, the wait would only time out, so the client must skip the wait.
func TestRenewalSkipsWaitAfterSlowLogin(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		plain := newClient(t, etcd.Config())
		// Probe only once a minute, because on the slow link of this test a probe would delay the requests behind it.
		protected := open(t, etcd.Config(), time.Minute)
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
