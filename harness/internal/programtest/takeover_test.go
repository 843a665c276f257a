//go:build unix

package programtest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/fakes/lock"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

// takeoverScenario returns a built-in scenario, with one member in each cluster.
func takeoverScenario(name string) harness.Scenario {
	all := scenarios.All()
	s := all[slices.IndexFunc(all, func(s harness.Scenario) bool { return s.Name == name })]
	s.Clusters = []harness.Spec{{Name: "alpha", Members: 1}, {Name: "beta", Members: 1}}
	return s
}

func TestBlackholedLeaderIsCaughtWorking(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	for _, mode := range []string{modeCampaignAgain, modeExitLate} {
		t.Run(mode, func(t *testing.T) {
			if mode == modeExitLate {
				testutil.Nightly(t)
			}
			t.Parallel()
			r := runCompressed(t, takeoverScenario("owner-blackholed"), fakeController(t, mode, ""))
			require.Equal(t, []string{"one owner"}, r.FailedChecks(), r)
			require.Contains(t, r.String(), "replica 1 changed ConfigMap mine/tasks")
		})
	}
}

const jobTTL = 4 // seconds

// runJob takes a lock and holds it for half of its lease's TTL. It does nothing if the lock is not free within a second.
func runJob(ctx context.Context, client *clientv3.Client, l harness.Lock, owns func(bool)) error {
	session, err := concurrency.NewSession(client, concurrency.WithTTL(jobTTL))
	if err != nil {
		return err
	}
	defer session.Close()
	// Wait at most a second for the lock, so that enough of the lease is left to cover the work.
	waiting, stop := context.WithTimeout(ctx, time.Second)
	defer stop()
	if concurrency.NewMutex(session, strings.TrimSuffix(l.Prefix, "/")).Lock(waiting) == nil {
		owns(true)
		time.Sleep(jobTTL * time.Second / 2)
		owns(false)
	}
	return nil
}

func TestTakeoverIsUntestedUntilStandbyLeads(t *testing.T) {
	testutil.Long(t)
	for _, name := range []string{"owner-blackholed", "owner-frozen", "standby-takes-over"} {
		for _, contends := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s/standby contends=%t", name, contends), func(t *testing.T) {
				// first maps each lock and cluster to the first client that ran the job for them.
				var first sync.Map
				// Unless contends is set, only the first client takes the lock. No check fails for that, because a job may leave its lock
				// free.
				job := func(ctx context.Context, client *clientv3.Client, l harness.Lock, owns func(bool)) error {
					if c, _ := first.LoadOrStore(fmt.Sprint(l, client.Endpoints()), client); c != client && !contends {
						return nil
					}
					return runJob(ctx, client, l, owns)
				}
				c := harness.NewOwner("job", harness.Mirror{Own: job}, lock.Workload())
				c.Timing = func(bound.Manager) bound.Manager { return bound.Manager{LeaseTTL: jobTTL * time.Second} }
				r := harness.Execute(t.Context(), virtual.New(t, 1), takeoverScenario(name), c, harness.Options{Seed: 1})
				require.NotContains(t, r.FailedChecks(), "one owner", r)
				untested := slices.ContainsFunc(r.Verdicts, func(v record.Verdict) bool {
					return v.Check == "impact" && strings.HasPrefix(v.Evidence, "no standby had taken over")
				})
				require.Equal(t, !contends, untested, r.Verdicts)
			})
		}
	}
}
