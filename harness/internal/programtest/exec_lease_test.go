//go:build unix

package programtest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// runWithFixedView runs a program that always reports the same view of the cluster alpha. The function before runs before the program
// starts, and writes the keys that the view mentions.
func runWithFixedView(
	t *testing.T, view string, locks []harness.Lock, log *zap.Logger, before func(*clientv3.Client), then func(*harness.World),
) *harness.Result {
	t.Helper()
	w := *counters.Workload()
	w.Locks = locks
	p := harness.Exec{
		Command:   `echo '{"clusters": [{"cluster": "alpha", ` + view + `}]}'; exec sleep 600 # {alpha}`,
		Workloads: []*harness.Workload{&w},
	}
	s := harness.Scenario{Name: "a-test", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: func(w *harness.World) {
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{w.Cluster("alpha").Leader().Endpoint()}})
		require.NoError(t, err)
		// Close the client only when the test ends, so that it keeps renewing its leases for the whole run.
		t.Cleanup(func() { _ = client.Close() })
		before(client)
		w.StartManager()
		then(w)
	}}
	timing := bound.Compressed()
	return harness.Repeat(t, func() *harness.Result {
		return harness.Execute(t.Context(), embedded.Engine{}, s, p.Candidate(), harness.Options{Timing: &timing, Log: log})
	})
}

// putLeased puts a key under a lease with a TTL in seconds.
func putLeased(t *testing.T, c *clientv3.Client, key string, ttl int64) clientv3.LeaseID {
	lease, err := c.Grant(t.Context(), ttl)
	require.NoError(t, err)
	_, err = c.Put(t.Context(), key, "", clientv3.WithLease(lease.ID))
	require.NoError(t, err)
	return lease.ID
}

func TestProgramIsJudgedByItsRegistration(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	const renewed = "passes when the lease of its key is renewed"
	for name, register := range map[string]func(*clientv3.Client) error{
		renewed: func(c *clientv3.Client) error {
			_, err := c.KeepAlive(t.Context(), putLeased(t, c, "/nodes/1", 5))
			return err
		},
		"fails when the lease of its key expires": func(c *clientv3.Client) error { putLeased(t, c, "/nodes/1", 8); return nil },
		"fails when its key is never written":     func(*clientv3.Client) error { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := runWithFixedView(t, `"keeps": ["/nodes/1"]`, nil, nil, func(c *clientv3.Client) { require.NoError(t, register(c)) },
				func(*harness.World) {})
			if name == renewed {
				require.Equal(t, record.Passed, r.Outcome, r)
				return
			}
			require.Equal(t, []string{"own keys"}, r.FailedChecks(), r)
			require.Contains(t, r.String(), "own key /nodes/1 was missing")
		})
	}
}

func TestLeaseTTLComesFromLockKey(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	core, logged := observer.New(zap.WarnLevel)
	night := []harness.Lock{{Subject: harness.Subject{Name: "night"}, Prefix: "/jobs/night/"}}
	r := runWithFixedView(t, `"owns": ["night"]`, night, zap.New(core), func(c *clientv3.Client) {
		putLeased(t, c, "/jobs/night/1", 90)
		putLeased(t, c, "/something/else", 3600)
	}, func(w *harness.World) {
		require.Equal(t, 90*time.Second, w.Timing().LeaseTTL)
		require.Equal(t, bound.Compressed().Unaided, w.Timing().Unaided, "a lease does not shorten the time to notice a fault")
		w.Skip("the run would wait for the lease")
	})
	require.Equal(t, record.Skipped, r.Outcome, r)
	require.Equal(t, 1, logged.FilterMessageSnippet("the lease of /jobs/night/1 lives for 1m30s").Len(), "the wait is explained")
}
