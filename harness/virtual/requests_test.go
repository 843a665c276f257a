package virtual_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// A deposed leader whose disk hangs still believes that it leads, so it forwards a MemberPromote call to itself again and again. Virtual
// time must keep passing, so that the call times out.
func TestCallThatIsForwardedInCirclesTimesOut(t *testing.T) {
	inLab(t, func(l *lab) {
		c := l.cluster("alpha", 3)
		leader := c.leader()
		client := c.client(leader)
		c.inject(leader, point.WALSave, point.Hang)
		writing, stop := context.WithTimeout(l.ctx, 5*time.Second)
		defer stop()
		// This write makes the leader's raft loop block on the hung disk.
		_, _ = client.Put(writing, "key", "x")
		<-writing.Done()

		ctx, cancel := context.WithTimeout(l.ctx, 100*time.Millisecond)
		defer cancel()
		_, err := client.MemberPromote(ctx, 1)
		require.Error(t, err)
	})
}

// A follower forwards these calls to its leader and retries until one succeeds, without a pause except for lease renewals. Virtual time
// must keep passing during the retries, or no new leader would ever be elected. etcd's other requests to peers, for versions and hashes,
// are repeated only on timers and need no test.
func TestForwardedCallsOutlastTheirLeader(t *testing.T) {
	testutil.SkipIfShort(t)
	calls := map[string]func(*testing.T, context.Context, *clientv3.Client, clientv3.LeaseID){
		"a forwarded TimeToLive succeeds": func(t *testing.T, ctx context.Context, c *clientv3.Client, lease clientv3.LeaseID) {
			left, err := c.TimeToLive(ctx, lease)
			require.NoError(t, err)
			require.Positive(t, left.TTL)
		},
		"a forwarded KeepAlive succeeds": func(t *testing.T, ctx context.Context, c *clientv3.Client, lease clientv3.LeaseID) {
			_, err := c.KeepAliveOnce(ctx, lease)
			require.NoError(t, err)
		},
		"a forwarded MemberPromote reaches a leader": func(t *testing.T, ctx context.Context, c *clientv3.Client, _ clientv3.LeaseID) {
			// No member has the ID 1. Only a leader checks that, so ErrMemberNotFound proves that the call reached a leader.
			_, err := c.MemberPromote(ctx, 1)
			require.ErrorIs(t, err, rpctypes.ErrMemberNotFound)
		},
	}
	faults := map[string]func(c *labCluster, leader string){
		"although the leader is killed and restarted": func(c *labCluster, leader string) {
			require.NoError(c.lab.t, c.Kill(c.lab.ctx, leader))
			require.NoError(c.lab.t, c.Restart(c.lab.ctx, leader))
		},
		"although the leader's connections to its followers are reset": func(c *labCluster, leader string) {
			for _, follower := range without(c.names, leader) {
				c.inject(leader, point.PeerSend(follower), point.Reset)
			}
		},
	}

	for callName, call := range calls {
		for faultName, inject := range faults {
			t.Run(callName+"/"+faultName, func(t *testing.T) {
				inLab(t, func(l *lab) {
					c := l.cluster("alpha", 3)
					leader := c.leader()
					client := c.client(c.follower())
					lease, err := client.Grant(l.ctx, 60)
					require.NoError(t, err)

					var injection sync.WaitGroup
					defer injection.Wait()
					injection.Go(func() { inject(c, leader) })
					// Wait for less than an election timeout, so that the follower still forwards the call to the old leader.
					sleep(400 * time.Millisecond)
					call(t, l.ctx, client, lease.ID)
				})
			})
		}
	}
}
