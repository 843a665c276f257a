package manager_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// numberedKeys returns count keys for a registration.
func numberedKeys(count int) (keys []string) {
	for n := range count {
		keys = append(keys, fmt.Sprint("/instances/1/", n))
	}
	return keys
}

// The manager may cost a healthy cluster as much as two plain watches, plus a few reads of single keys per second. A repeated read of a
// range would make etcd visit every key in it, even deleted ones. A read in a transaction can crash etcd 3.5.0 to 3.5.6.
func TestCostIsTwoWatchesAndFewSingleReads(t *testing.T) {
	for name, c := range map[string]struct{ ownKeys, readsPerSecond int }{
		"with one registered key":       {1, 5},
		"with the largest registration": {127, 8},
	} {
		t.Run(name, func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				putMany(t, etcd, 200)
				var tap testcluster.Tap
				target := serviceTarget(etcd)
				target.DialOptions = tap.DialOptions()
				s := start(t, target)
				require.NoError(t, s.SetRegistration(registration(numberedKeys(c.ownKeys)...)))
				time.Sleep(5 * time.Second)

				startup := tap.Take()
				require.Equal(t, 2, startup.RangeReads)
				require.Len(t, startup.Starts, 2)
				require.Zero(t, startup.ReadsInTransactions)

				const seconds = 60
				for n := range 4 * seconds {
					etcd.Put(key, fmt.Sprint(n))
					time.Sleep(time.Second / 4)
				}
				cost := tap.Take()
				require.Zero(t, cost.RangeReads)
				require.Empty(t, cost.Starts)
				require.Zero(t, cost.ReadsInTransactions)
				require.Less(t, cost.SingleReads, c.readsPerSecond*seconds)
			})
		})
	}
}

// Each key of a registration takes one read. The reads must take one round trip together, or they would exceed RegisterTimeout.
func TestManyKeysRegisterInDistantCluster(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Inject(fault.DelayManager(etcd.Cluster(), 1, 80*time.Millisecond))
		s := start(t, serviceTarget(etcd))
		require.NoError(t, s.SetRegistration(registration(numberedKeys(100)...)))
		time.Sleep(5 * time.Second)
		require.Len(t, etcd.List("/instances/1/"), 100)
	})
}

// While etcd is full, each refresh of the registration fails, and each new attempt reads all its keys.
func TestFullEtcdGetsFewReadsFromLargeRegistration(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		var tap testcluster.Tap
		target := serviceTarget(etcd)
		target.DialOptions = tap.DialOptions()
		s := start(t, target)
		require.NoError(t, s.SetRegistration(registration(numberedKeys(127)...)))
		time.Sleep(5 * time.Second)
		etcd.Inject(fault.Alarm(etcd.Cluster()))
		time.Sleep(90 * time.Second)
		require.Error(t, s.view().RegistrationErr)

		tap.Take()
		const seconds = 120
		time.Sleep(seconds * time.Second)
		require.Less(t, tap.Take().SingleReads, 8*seconds)
	}, oneMember)
}
