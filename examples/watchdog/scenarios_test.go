package watchdog

import (
	"cmp"
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

const prefix = "/services/"

// A loop is one of the two clients that the tests compare: runPlain or runWatchdog.
type loop func(*Follower, context.Context) error

var runWatchdog loop = (*Follower).Run

// stillFailing lists the scenarios that the watchdog does not cure. README.md explains them.
var stillFailing = []string{"one-watch-silent", "progress-answered-events-withheld"}

func TestWatchdogCuresStaleMembers(t *testing.T) {
	for _, name := range []string{"hung-leader-disk", "hung-follower-disk", "slow-leader-deposed"} {
		t.Run(name, func(t *testing.T) {
			plain, watchdog := runBoth(t, find(t, name))
			require.Contains(t, problems(plain), "stale-watch", plain)
			require.Equal(t, record.Passed, watchdog.Outcome, watchdog)
		})
	}
}

func TestBothRecoverFromOrdinaryFaults(t *testing.T) {
	for _, name := range []string{"leader-killed", "compacted-while-away"} {
		t.Run(name, func(t *testing.T) {
			plain, watchdog := runBoth(t, find(t, name))
			require.Equal(t, record.Passed, plain.Outcome, plain)
			require.Equal(t, record.Passed, watchdog.Outcome, watchdog)
		})
	}
}

func TestShortHangOnQuietClusterIsHarmless(t *testing.T) {
	hang, err := schedule.Parse(`
		cluster alpha 3
		watch alpha/leader
		5s for 50s Rest(alpha)
		15s Compact(alpha)
		20s for 8s HangDisk(alpha/leader)
		until 80s`)
	require.NoError(t, err)
	plain, watchdog := runBoth(t, hang.Scenario("short-hang"))
	require.Equal(t, record.Passed, plain.Outcome, plain)
	require.Equal(t, record.Passed, watchdog.Outcome, watchdog)
	duringHang := slices.DeleteFunc(watchdog.Record.Watches, func(w record.Watch) bool { return w.Opened < 15*time.Second })
	require.Empty(t, duringHang, "the watch has moved")
}

// The first reset makes the client log in again. That token names a raft index that the restored cluster reaches only much later. The
// second reset outlasts the idle timeout, so the client's first request after the restore is a read.
func TestRestoreWithPasswordIsSurvived(t *testing.T) {
	restore, err := schedule.Parse(`
		cluster alpha 1 auth
		5s Backup(alpha)
		60s for 1s Reset(alpha/m1)
		70s for 20s Reset(alpha/m1)
		85s Restore(alpha)`)
	require.NoError(t, err)
	_, watchdog := runBoth(t, restore.Scenario("restore"))
	require.Equal(t, record.Passed, watchdog.Outcome, watchdog)
}

func TestStalledReadAfterDeadConnectionIsLate(t *testing.T) {
	stall, err := schedule.Parse("cluster alpha 1; 5s HalfOpen(alpha/m1); 8s Compact(alpha); 8s StallRead(alpha, 1, Range); until 40s")
	require.NoError(t, err)
	plain, watchdog := runBoth(t, stall.Scenario("stalled-read"))
	require.Equal(t, record.Failed, plain.Outcome, plain)
	require.Equal(t, record.Failed, watchdog.Outcome, "update README.md")

	declared := candidate("watchdog", runWatchdog)
	timing := declared.Timing(harness.ManagerTiming{})
	timing.RequestTimeout = idleTimeout
	declared.Timing = func(harness.ManagerTiming) harness.ManagerTiming { return timing }
	result := execute(t, stall.Scenario("stalled-read"), declared)
	require.Equal(t, record.Passed, result.Outcome, result)
}

func TestLongDelayPreventsMove(t *testing.T) {
	hang, err := schedule.Parse(`
		cluster alpha 3
		watch alpha/leader
		5s for 60s DelayManager(alpha, 1, 600ms)
		10s for 40s HangDisk(alpha/leader)
		until 80s`)
	require.NoError(t, err)
	plain, watchdog := runBoth(t, hang.Scenario("long-delay"))
	require.Equal(t, record.Failed, plain.Outcome, plain)
	require.Equal(t, record.Failed, watchdog.Outcome, "update README.md")
}

func TestNoScenarioGetsWorseVerdict(t *testing.T) {
	testutil.Nightly(t)
	counts := map[string]int{}
	for _, scenario := range scenarios.All() {
		t.Run(scenario.Name, func(t *testing.T) {
			plain, watchdog := runBoth(t, scenario)
			t.Logf("plain %s %v, watchdog %s %v", plain.Outcome, problems(plain), watchdog.Outcome, problems(watchdog))
			counts["plain "+string(plain.Outcome)+", watchdog "+string(watchdog.Outcome)]++

			switch {
			case slices.Contains(stillFailing, scenario.Name):
				require.Equal(t, record.Failed, watchdog.Outcome, "update stillFailing and README.md")
				require.Subset(t, problems(plain), problems(watchdog), watchdog)
			case watchdog.Outcome == record.Skipped:
				// The watchdog chooses its first member at random, so a fault may miss it although that fault has hit the plain loop.
				require.NotEqual(t, record.Failed, plain.Outcome, watchdog)
			default:
				require.Equal(t, record.Passed, watchdog.Outcome, watchdog)
			}
		})
	}
	t.Log(counts)
}

// candidate adapts a loop. Both loops declare the same timing, and get clients with the settings that Stormwatch recommends.
func candidate(name string, run loop) harness.Candidate {
	workload := services.Workload()
	follow := func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
		values := map[string]string{}
		replace := func(list *clientv3.GetResponse) {
			clear(values)
			for _, kv := range list.Kvs {
				values[string(kv.Key)] = string(kv.Value)
			}
			publish(harness.View{Facts: workload.Facts(values)})
		}
		apply := func(events []*clientv3.Event) {
			for _, event := range events {
				if event.Type == clientv3.EventTypeDelete {
					delete(values, string(event.Kv.Key))
				} else {
					values[string(event.Kv.Key)] = string(event.Kv.Value)
				}
			}
			publish(harness.View{Facts: workload.Facts(values)})
		}
		return run(&Follower{Client: client, Prefix: prefix, Replace: replace, Apply: apply}, ctx)
	}
	c := harness.NewCandidate(name, harness.Mirror{Follow: follow}.New, workload)
	c.Client = harness.RecommendedSettings
	c.Timing = func(harness.ManagerTiming) harness.ManagerTiming {
		return harness.ManagerTiming{IdleTimeout: idleTimeout, ProgressInterval: progressInterval, IdleUnreported: true}
	}
	return c
}

func runBoth(t *testing.T, scenario harness.Scenario) (plain, watchdog *harness.Result) {
	plain = execute(t, scenario, candidate("plain", runPlain))
	watchdog = execute(t, scenario, candidate("watchdog", runWatchdog))
	return plain, watchdog
}

func execute(t *testing.T, scenario harness.Scenario, c harness.Candidate) *harness.Result {
	const seed = 1
	return harness.Execute(t.Context(), virtual.New(t, seed), scenario, c, harness.Options{Seed: seed})
}

func find(t *testing.T, name string) harness.Scenario {
	scenario, err := scenarios.Find(name)
	require.NoError(t, err)
	return scenario
}

// problems returns the diagnosis of each failure, or its rule if it has no diagnosis.
func problems(result *harness.Result) (names []string) {
	for _, verdict := range result.Failed() {
		names = append(names, cmp.Or(verdict.Diagnosis, verdict.Rule, verdict.Check))
	}
	return names
}
