// Package integration_test compares the speed of etcdtest with that of etcd's own package for integration tests.
package integration_test

import (
	"context"
	"flag"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/tests/v3/framework/integration"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
)

var rounds = flag.Int("rounds", 1, "how often each test is timed")

// task describes the work that is timed: starting a cluster and writing a key. If failover is set, the work also includes stopping the
// leader and writing through another member.
type task struct {
	name     string
	members  int
	failover bool
}

// TestSpeed is a test and not a benchmark, because etcdtest.Run needs a *testing.T.
func TestSpeed(t *testing.T) {
	for _, k := range []task{{"one member", 1, false}, {"three members", 3, false}, {"failover", 3, true}} {
		options := etcdtest.Options{Members: k.members}
		theirs := median(t, k.withIntegration)
		start := median(t, func(t *testing.T) { k.withEtcdtest(t, etcdtest.Start(t, options)) })
		run := median(t, func(t *testing.T) { etcdtest.Run(t, k.withEtcdtest, options) })
		t.Logf("median of %s: integration %v, Start %v, Run %v", k.name, theirs, start, run)
	}
}

// median runs test as often as the flag -rounds says, and returns the median duration, including the test's cleanup.
func median(t *testing.T, test func(*testing.T)) time.Duration {
	var times []time.Duration
	for range max(*rounds, 1) {
		start := time.Now()
		t.Run("round", test)
		times = append(times, time.Since(start))
	}
	slices.Sort(times)
	return times[len(times)/2].Round(time.Millisecond)
}

func (k task) withIntegration(t *testing.T) {
	integration.BeforeTestExternal(t)
	cluster := integration.NewCluster(t, &integration.ClusterConfig{Size: k.members})
	defer cluster.Terminate(t)
	write(t, cluster.Client(0))
	if k.failover {
		leader := cluster.WaitLeader(t)
		cluster.Members[leader].Stop(t)
		write(t, cluster.Client((leader+1)%k.members))
	}
}

func (k task) withEtcdtest(t *testing.T, etcd *etcdtest.Cluster) {
	write(t, etcd.Client())
	if k.failover {
		follower := etcd.Cluster().Followers()[0]
		etcd.Inject(fault.Kill(etcd.Leader()))
		write(t, etcd.Client(follower))
	}
}

// write retries often, since a write that was forwarded to a dead leader is never answered.
func write(t *testing.T, client *clientv3.Client) {
	require.Eventually(t, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		_, err := client.Put(ctx, "/key", "value")
		return err == nil
	}, time.Minute, time.Millisecond)
}
