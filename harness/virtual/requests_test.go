package virtual_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/point"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// A deposed leader whose disk hangs still calls itself leader, and so forwards this call to itself again and again.
func TestCallThatIsForwardedInCirclesTimesOut(t *testing.T) {
	inLab(t, func(l *lab) {
		c := l.cluster("alpha", 3)
		leader := c.leader()
		client := c.client(leader)
		c.inject(leader, point.WALSave, point.Hang)
		writing, stop := context.WithTimeout(l.ctx, 5*time.Second)
		defer stop()
		_, _ = client.Put(writing, "key", "x") // hangs the raft loop
		<-writing.Done()

		ctx, cancel := context.WithTimeout(l.ctx, 100*time.Millisecond)
		defer cancel()
		_, err := client.MemberPromote(ctx, 1)
		require.Error(t, err)
	})
}

// A follower forwards these calls to its leader until one succeeds, and pauses only between renewals. Virtual time must go on meanwhile, or
// no other leader is ever elected. Only timers repeat the other requests to peers, for versions and hashes.
func TestForwardedCallsOutlastTheirLeader(t *testing.T) {
	testutil.SkipIfShort(t)
	calls := map[string]func(*testing.T, context.Context, *clientv3.Client, clientv3.LeaseID){
		"TimeToLive": func(t *testing.T, ctx context.Context, c *clientv3.Client, lease clientv3.LeaseID) {
			left, err := c.TimeToLive(ctx, lease)
			require.NoError(t, err)
			require.Positive(t, left.TTL)
		},
		"KeepAlive": func(t *testing.T, ctx context.Context, c *clientv3.Client, lease clientv3.LeaseID) {
			_, err := c.KeepAliveOnce(ctx, lease)
			require.NoError(t, err)
		},
		"MemberPromote": func(t *testing.T, ctx context.Context, c *clientv3.Client, _ clientv3.LeaseID) {
			_, err := c.MemberPromote(ctx, 1) // only a leader finds that there is no such member
			require.ErrorIs(t, err, rpctypes.ErrMemberNotFound)
		},
	}
	faults := map[string]func(c *labCluster, leader string){
		"restart": func(c *labCluster, leader string) {
			require.NoError(c.lab.t, c.Kill(c.lab.ctx, leader))
			require.NoError(c.lab.t, c.Restart(c.lab.ctx, leader))
		},
		"reset": func(c *labCluster, leader string) {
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
					sleep(400 * time.Millisecond) // the follower still believes in its leader
					call(t, l.ctx, client, lease.ID)
				})
			})
		}
	}
}
