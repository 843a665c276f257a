// These tests and benchmarks run manager/failover on real sockets, in real time.
package failover_test

import (
	"context"
	"flag"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/failover"
)

var etcdVersion = flag.String("etcd", "", "the version of etcd for -all, such as 3.5.21; empty means the built-in one")

const (
	key        = "/key"
	sessionTTL = 15 * time.Second
)

// route returns the endpoints through which one client reaches the given members, either directly or through a proxy. The client's first
// connection must lead to members[0].
type route func(t *testing.T, members []string) []string

func direct(_ *testing.T, members []string) []string { return members }

func TestLeavesHungLeader(t *testing.T) { testLeavesLeader(t, fault.HangDisk, direct) }

func TestLeavesIsolatedLeader(t *testing.T) { testLeavesLeader(t, fault.Isolate, direct) }

func TestLeavesHungLeaderBehindHAProxy(t *testing.T) {
	testLeavesLeader(t, fault.HangDisk, startHAProxy)
}

func TestLeavesIsolatedLeaderBehindHAProxy(t *testing.T) {
	testLeavesLeader(t, fault.Isolate, startHAProxy)
}

// testLeavesLeader injects a fault into the leader, and checks that a client with failover.Protect moves its watch, lease renewals and
// reads to other members. It logs how long each takes, but sets no limit, because the times depend on the machine.
func testLeavesLeader(t *testing.T, newFault func(harness.Referrer) fault.Fault, via route) {
	testutil.Nightly(t)
	t.Parallel()

	etcd := etcdtest.Start(t, etcdtest.Options{Version: *etcdVersion})
	leader := etcd.Leader()
	leaderID := leader.Status().ID
	followers := etcd.Cluster().Followers()
	members := append(etcd.Endpoints(leader), etcd.Endpoints(followers...)...)
	plain := startService(t, etcd.Config(), via(t, members), leaderID, sessionTTL)
	protected := startService(t, failover.Protect(etcd.Config()), via(t, members), leaderID, sessionTTL)
	writer := etcd.Client(followers...)

	etcd.Inject(newFault(leader))
	began := time.Now()
	// Write through the new leader. Until there is a write, the old leader still serves reads even if its disk hangs.
	require.NoError(t, putAfterElection(bounded(t), writer))
	t.Logf("new leader: %.1f s", time.Since(began).Seconds())

	ctx := bounded(t)
	var steps errgroup.Group
	measure := func(what string, step func() error) {
		steps.Go(func() error {
			err := step()
			t.Logf("%s: %.1f s, error %v", what, time.Since(began).Seconds(), err)
			return err
		})
	}
	measure("watch", func() error { return protected.awaitEvent(ctx) })
	measure("renewal", func() error { return protected.awaitRenewalElsewhere(ctx, leaderID) })
	measure("reads", func() error { return protected.readFromEach(ctx) })
	require.NoError(t, steps.Wait())

	// The old leader would still answer a serializable read, so the member id in the response shows whether the client avoids it.
	for range members {
		response, err := protected.client.Get(bounded(t), key, clientv3.WithSerializable())
		require.NoError(t, err)
		require.NotEqual(t, leaderID, response.Header.MemberId, "a new read went to the old leader")
	}

	select {
	case response := <-plain.events:
		t.Fatalf("the plain watch got %+v, so the fault proves nothing", response)
	case <-protected.session.Done():
		t.Fatal("the protected session has ended")
	case <-time.After(max(time.Since(began), sessionTTL)):
	}
}

// putAfterElection retries a write with a short timeout, since the followers forward it to the old leader at first.
func putAfterElection(ctx context.Context, client *clientv3.Client) error {
	for ctx.Err() == nil {
		attempt, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
		_, err := client.Put(attempt, key, "new")
		cancel()
		if err == nil {
			return nil
		}
	}
	return ctx.Err()
}
