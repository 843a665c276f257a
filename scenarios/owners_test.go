package scenarios_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/fakes/flawed"
	"github.com/stormwatch/stormwatch/fakes/lock"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestCorrectOwnerPassesInRealTime(t *testing.T) {
	testutil.Long(t)
	besideWorkers(t)
	// The runs are not parallel, because a scheduling delay on a busy machine would make the owner's view and its claim to the lock stale.
	for _, name := range []string{"owner-blackholed", "two-managers-one-closes"} {
		t.Run(name, func(t *testing.T) {
			requireClaims(t, harness.Run(t, embedded.Engine{}, scenarioByName(t, name), flawed.CorrectOwner(),
				harness.Options{Seed: 2, Dir: t.TempDir()}))
		})
	}
}

// requireClaims fails the test unless the check "one owner" passed. The check does not pass if it had no claim of a lock to judge.
func requireClaims(t *testing.T, r *harness.Result) {
	t.Helper()
	i := slices.IndexFunc(r.Verdicts, func(v record.Verdict) bool { return v.Check == "one owner" })
	require.GreaterOrEqual(t, i, 0, "the run has no verdict on ownership: %s", r)
	require.Equal(t, record.Passed, r.Verdicts[i].Outcome, r.Verdicts[i])
}

func TestOwnerScenariosSkipNonOwners(t *testing.T) {
	testutil.Long(t)
	mirror := flawed.Sound()
	mirror.Workloads = append(mirror.Workloads, lock.Workload())
	for workload, why := range map[string]string{
		"tidb": "the scenario is about locks and elections, and the workload tidb has none",
		"lock": "the scenario is about locks and elections, and sound takes part in none",
	} {
		r := harness.Execute(t.Context(), virtual.New(t, 1), scenarioByName(t, "owner-blackholed"), mirror,
			harness.Options{Seed: 1, Workload: workload})
		require.Equal(t, record.Skipped, r.Outcome, r.String())
		require.Equal(t, why, r.Cause)
	}
}

// mutexOwner returns an owner that takes the mutex /night, and claims it until hold returns. Its workload declares the given prefix.
func mutexOwner(prefix string, hold func(context.Context, *concurrency.Session)) harness.Candidate {
	own := func(ctx context.Context, client *clientv3.Client, _ harness.Lock, owns func(bool)) error {
		session, err := concurrency.NewSession(client, concurrency.WithTTL(10))
		if err != nil {
			return err
		}
		defer session.Close()
		if err := concurrency.NewMutex(session, "/night").Lock(ctx); err != nil {
			return err
		}
		owns(true)
		hold(ctx, session)
		owns(false)
		return nil
	}

	load := lock.Workload()
	load.SetLocks(harness.Lock{Subject: harness.Subject{Kind: lock.Lock, Name: "night"}, Prefix: prefix})
	c := harness.NewOwner("mutex", harness.Mirror{Own: own}, load)
	c.Client = harness.RecommendedSettings
	c.Timing = func(harness.ManagerTiming) harness.ManagerTiming {
		return harness.ManagerTiming{LeaseTTL: 10 * time.Second}
	}
	return c
}

func untilSessionEnds(ctx context.Context, session *concurrency.Session) {
	select {
	case <-ctx.Done():
	case <-session.Done():
	}
}

// When its session has ended, this owner reads its key before it gives up the lock, and never gives it up if the read gets no answer for 8
// s. The scenario finds this bug only if it keeps the owner cut off after the rival has taken over.
func TestOwnerStaysCutOffAfterTheTakeover(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	c := mutexOwner("/night/", func(ctx context.Context, session *concurrency.Session) {
		untilSessionEnds(ctx, session)
		reading, cancel := context.WithTimeout(ctx, 8*time.Second)
		defer cancel()
		if _, err := session.Client().Get(reading, "/night"); err != nil {
			<-ctx.Done()
		}
	})

	r := harness.Execute(t.Context(), virtual.New(t, 1), scenarioByName(t, "owner-blackholed"), c, harness.Options{Seed: 1})
	require.Regexp(t, `two managers owned lock night for \S+, from \S+ to the end`, r.String())
}

// The lock has a TTL of 10 s, so no standby can replace a cut-off owner within 5 s. An owner that shuts down hands over at once.
func TestTakeoverMustMeetUserLimit(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}

	c := mutexOwner("/night/", untilSessionEnds)
	c.Within = harness.Limits{Any: 5 * time.Second}
	cutOff := executeBriefly(t, 1, scenarioByName(t, "owner-blackholed"), c)
	closed := executeBriefly(t, 1, scenarioByName(t, "standby-takes-over"), c)
	require.Contains(t, cutOff.String(), "had no rightful owner for")

	lines := report.Limits([]*harness.Result{cutOff, closed})
	require.Len(t, lines, 1)
	require.Regexp(t, `^takeover within 5s: BROKEN in 1 of 2 runs, worst [\d.]+s \(owner-blackholed\); the lease's TTL is 10s$`, lines[0])
}

// The key returns 100 s after the loss of its lease. That meets the user's limit, but not the limit of 75 s for keys and leaders.
func TestTrialOfASlowRegistrationFailsDespiteLongLimit(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}

	c := harness.NewClient("slow", func(ctx context.Context, client *clientv3.Client) error {
		for {
			if session, err := concurrency.NewSession(client, concurrency.WithTTL(10), concurrency.WithContext(ctx)); err == nil {
				_, _ = client.Put(ctx, "/slow", "up", clientv3.WithLease(session.Lease()))
				untilSessionEnds(ctx, session)
			}
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(100 * time.Second):
			}
		}
	}, harness.Keys(nil))
	c.Client = harness.RecommendedSettings
	c.Within = harness.Limits{Of: map[string]time.Duration{"LoseLease": 3 * time.Minute, "RefuseRequest": 3 * time.Minute}}
	s, err := scenarioByName(t, "request-faults").Trials("cluster alpha 3; trial running; LoseLease(alpha)")
	require.NoError(t, err)

	r := execute(t, s, c)
	require.Equal(t, record.Failed, r.Outcome, r)
	lines := report.Limits([]*harness.Result{r})
	require.Regexp(t, `^retry within 3m0s after LoseLease: BROKEN in 1 of 1 run, worst 1\d\d\.\ds of 1m15s allowed`, lines[0], r)
	require.Contains(t, lines[1], "after RefuseRequest: not tested")
}

func TestWrongLockPrefixAndTTLAreCorrected(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}

	c := mutexOwner("/day/", untilSessionEnds)
	c.Timing = func(harness.ManagerTiming) harness.ManagerTiming { return harness.ManagerTiming{LeaseTTL: time.Minute} }
	r := execute(t, afterStart(func(*harness.World, *harness.Cluster) {}), c)
	require.Equal(t, record.Passed, r.Outcome, r)
	requireClaims(t, r)
	require.Equal(t, 10*time.Second, r.Record.Timing.LeaseTTL)
}

func TestOwnerIsNotPointedToApplyOrNewCache(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}

	closesInOutage := afterStart(func(w *harness.World, alpha *harness.Cluster) {
		w.Inject(fault.Blackhole(alpha.Leader()))
		w.CloseManager()
	})
	r := execute(t, closesInOutage, mutexOwner("/night/", untilSessionEnds))
	require.Contains(t, r.String(), "whether it stops by itself")
	require.NotContains(t, r.String(), "NewCache")

	stopsLate := mutexOwner("/night/", func(ctx context.Context, _ *concurrency.Session) {
		<-ctx.Done()
		time.Sleep(time.Minute)
	})
	r = execute(t, afterStart(func(w *harness.World, _ *harness.Cluster) { w.Manage() }), stopsLate)
	require.NotEmpty(t, r.Failed(), r)
	require.Contains(t, r.Failed()[0].Evidence, "the client has not stopped")
}
