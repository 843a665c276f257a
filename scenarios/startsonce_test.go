package scenarios_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// daemon returns a plain watcher that cannot be stopped, and so sets StartsOnce. The function upkeep runs in a goroutine beside the
// watcher.
func daemon(upkeep func(context.Context, *clientv3.Client)) harness.Candidate {
	follow := func(ctx context.Context, target harness.Target, publish func(harness.View)) error {
		config := target.Config()
		setKeepalive(&config)
		client, err := clientv3.New(config)
		if err != nil {
			return err
		}

		go upkeep(ctx, client)
		return watcher{}.follow(context.Background(), client, publish)
	}

	c := harness.NewCandidate("daemon", harness.Mirror{FollowTarget: follow}.New, services.Workload())
	c.StartsOnce = true
	return c
}

func noUpkeep(context.Context, *clientv3.Client) {}

func TestStartsOnceGetsWhatApplies(t *testing.T) {
	if testutil.Delegated(t) {
		return
	}

	for name, skip := range map[string]string{
		"leader-moved":               "",
		"cluster-removed-under-load": "needs a reload",
		"two-managers-one-closes":    "the scenario",
		"last-cluster-hung":          "has only one",
		"all-members-replaced":       "no Sync",
	} {
		r := execute(t, scenarioByName(t, name), daemon(noUpkeep))
		if skip == "" {
			require.Equal(t, record.Passed, r.Outcome, r)
			require.Len(t, r.Record.Tenures, 1)
			continue
		}
		require.Equal(t, record.Skipped, r.Outcome, r)
		require.Contains(t, r.Cause, skip)
	}
}

// A client that cannot be stopped must not see its requests fail when the harness shuts etcd down after the run. This client only counts
// such failures, but real code might panic or exit.
func TestStartsOnceDoesNotSeeTheEnd(t *testing.T) {
	if testutil.Delegated(t) {
		return
	}

	failures := 0
	c := daemon(func(ctx context.Context, client *clientv3.Client) {
		for range time.Tick(time.Second) {
			read, cancel := context.WithTimeout(ctx, 5*time.Second)
			if _, err := client.Get(read, "/health"); err != nil {
				failures++
			}
			cancel()
		}
	})

	r := execute(t, afterStart(func(*harness.World, *harness.Cluster) {}), c)
	require.Equal(t, record.Passed, r.Outcome, r)
	require.Zero(t, failures)
}

func TestStartsOnceStillLeaksByGrowth(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	c := daemon(func(context.Context, *clientv3.Client) {
		for range time.Tick(5 * time.Second) {
			go time.Sleep(time.Hour)
		}
	})
	r := execute(t, scenarioByName(t, "repeated-failovers"), c)
	require.Equal(t, []string{"leaks"}, r.FailedChecks(), r)
}

func TestStartsOnceGetsTrials(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	r := execute(t, scenarioByName(t, "request-faults"), daemon(noUpkeep))
	require.Equal(t, record.Passed, r.Outcome, r)
	require.NotEmpty(t, r.Trials)
}

func TestSummarySuggestsStartsOnce(t *testing.T) {
	if testutil.Delegated(t) {
		return
	}

	c := daemon(noUpkeep)
	c.StartsOnce = false
	leaked := execute(t, scenarioByName(t, "leader-moved"), c)

	require.Contains(t, report.Problems([]*harness.Result{leaked, leaked}), "set StartsOnce")
	require.NotContains(t, report.Problems([]*harness.Result{leaked, leaked, {Outcome: record.Passed}}), "StartsOnce")
}

func TestReplacedMembersNeedSyncToBeTested(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	const gap = "not tested: finding new members"
	s := scenarioByName(t, "all-members-replaced")
	require.Contains(t, execute(t, s, watcher{}.candidate()).String(), gap)
	require.NotContains(t, execute(t, s, managerByName(t, "reference")).String(), gap)
}
