package scenarios_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// idleWatcher returns an ordinary client that reads its keys and watches them again after 3 s of silence. For each attempt, it gets a
// clientv3.Watcher from newWatcher.
func idleWatcher(newWatcher func(*clientv3.Client) (_ clientv3.Watcher, release func())) harness.Candidate {
	prefix := services.Workload().Prefixes[0]
	follow := func(ctx context.Context, client *clientv3.Client) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		idle := time.AfterFunc(3*time.Second, cancel)
		defer idle.Stop()
		watcher, release := newWatcher(client)
		defer release()

		list, err := client.Get(ctx, prefix, clientv3.WithPrefix())
		if err != nil {
			return
		}
		for range watcher.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(list.Header.Revision+1)) {
			idle.Reset(3 * time.Second)
		}
	}
	return harness.NewClient("idle-watcher", func(ctx context.Context, client *clientv3.Client) error {
		for ; ctx.Err() == nil; pause(ctx, 250*time.Millisecond) {
			follow(ctx, client)
		}
		return nil
	}, services.Workload())
}

func TestUnansweredWatchNeedsANewWatcher(t *testing.T) {
	testutil.Long(t)
	plain := harness.NewClient("plain", func(ctx context.Context, client *clientv3.Client) error {
		pause(ctx, 3*time.Second) // Wait, so that the client is connected to all members when the fault starts.
		for range client.Watch(ctx, "/plain/", clientv3.WithPrefix()) {
		}
		return nil
	}, harness.Keys(map[string]string{"/plain/a": "1"}))
	fresh := idleWatcher(func(c *clientv3.Client) (clientv3.Watcher, func()) {
		watcher := clientv3.NewWatcher(c)
		return watcher, func() { _ = watcher.Close() }
	})

	seeds := uint64(4)
	if testutil.IsNightly() {
		seeds = 32
	}
	s := scenarioByName(t, "watch-create-unanswered")
	for seed := uint64(1); seed <= seeds; seed++ {
		outcome := func(c harness.Candidate) record.Outcome {
			return harness.Execute(t.Context(), virtual.New(t, seed), s, c, options(seed, s, c, "")).Outcome
		}
		require.Equal(t, record.Failed, outcome(plain), "seed %d", seed)
		require.Equal(t, record.Passed, outcome(fresh), "seed %d", seed)
	}
}

func TestHarmlessFaultGetsNoBlame(t *testing.T) {
	testutil.SkipIfShort(t)
	r := runFollower(t, managerByName(t, "naive"), "advertised-address-unreachable")
	require.Contains(t, r.Failed()[0].Evidence, "frozen since", r)

	r = runFollower(t, managerByName(t, "naive"), "watch alpha/m1; 2s for 40s DropKeepAlives(alpha/m1); 10s for 30s Isolate(alpha/m1)")
	require.Equal(t, "no-require-leader", r.Failed()[0].Diagnosis, r)
}

func TestLeftKeyIsAProblemOfItsOwn(t *testing.T) {
	testutil.SkipIfShort(t)
	r := execute(t, outage(fault.Reset, time.Second, time.Second), announcer{keepsLease: true}.candidate())

	problems := report.Problems([]*harness.Result{r})
	require.Contains(t, problems, "1. leaks: key-left: Key /announced in alpha")
	require.Contains(t, problems, "follows from it: lease-left")
}

func TestLeftLeaseAndItsKeyEachNeedALine(t *testing.T) {
	testutil.SkipIfShort(t)
	afterFault := outage(fault.Reset, time.Second, time.Second)
	for line, want := range map[string]bool{
		"lease-left": false, "close-leak": false, "leaks: undiagnosed": false, "leaks: lease-left, key-left": true,
	} {
		o := harness.Options{Seed: 1, Known: line}
		r := harness.Execute(t.Context(), virtual.New(t, 1), afterFault, announcer{keepsLease: true}.candidate(), o)
		require.Len(t, r.Failed(), 2, r)
		require.Equal(t, want, r.Known, line)
	}
}

func TestElectionsLeaseIsNotThatOfTheKey(t *testing.T) {
	testutil.SkipIfShort(t)
	hold := func(ctx context.Context, client *clientv3.Client, key string) {
		session, err := concurrency.NewSession(client, concurrency.WithTTL(int(shortTTL.Seconds())), concurrency.WithContext(ctx))
		if err == nil {
			_, _ = client.Put(ctx, key, "", clientv3.WithLease(session.Lease())) // No fault in this test makes the put fail.
			<-session.Done()
		}
	}
	c := harness.NewClient("two-leases", func(ctx context.Context, client *clientv3.Client) error {
		go hold(ctx, client, "/announced")
		for ; ctx.Err() == nil; pause(ctx, time.Second) {
			hold(ctx, client, "/election/me")
		}
		return nil
	}, harness.Keys(nil))

	r := execute(t, loses(fault.LoseLease), c)
	require.Equal(t, "own keys", r.Failed()[0].Check, r)
	require.Empty(t, r.Failed()[0].Diagnosis, r)
}

func TestGoroutineThatWindsDownIsNoLeak(t *testing.T) {
	testutil.SkipIfShort(t)
	for lingers, want := range map[time.Duration][]string{250 * time.Millisecond: nil, time.Minute: {"leaks"}} {
		c := harness.NewClient("lingering", func(ctx context.Context, client *clientv3.Client) error {
			defer func() { go time.Sleep(lingers) }()
			return announcer{}.announce(ctx, client)
		}, harness.Keys(nil))
		r := execute(t, afterStart(func(*harness.World, *harness.Cluster) {}), c)
		require.Equal(t, want, r.FailedChecks(), r)
	}
}

func TestStopThatTheMirrorUnblocksIsNotTested(t *testing.T) {
	testutil.SkipIfShort(t)
	closesInOutage := afterStart(func(w *harness.World, alpha *harness.Cluster) {
		w.Inject(fault.Blackhole(alpha.Leader()))
		w.CloseManager()
	})
	for deadline, isNoted := range map[time.Duration]bool{time.Hour: true, 100 * time.Millisecond: false} {
		c := harness.NewClient("farewell", func(ctx context.Context, client *clientv3.Client) error {
			_ = announcer{keepsLease: true}.announce(ctx, client)
			ctx, cancel := context.WithTimeout(context.Background(), deadline)
			defer cancel()
			_, _ = client.Delete(ctx, "/announced") // The test only needs this call to block during the outage.
			return nil
		}, harness.Keys(nil))

		c.Timing = func(harness.ManagerTiming) harness.ManagerTiming {
			return harness.ManagerTiming{RequestTimeout: 5 * time.Second}
		}

		r := execute(t, closesInOutage, c)
		require.Equal(t, record.Passed, r.Outcome, r)
		require.Equal(t, isNoted, strings.Contains(r.String(), "package contract"), r)
	}
}

func TestSkippedRunHasAnEmptyListOfVerdicts(t *testing.T) {
	text, err := json.Marshal(runFollower(t, follower{}.candidate(), "progress-dropped"))
	require.NoError(t, err)
	require.Contains(t, string(text), `"verdicts":[]`)
}

func TestBusyRetryOfACompactedRevisionIsNamedInATrial(t *testing.T) {
	testutil.SkipIfShort(t)
	busy := harness.NewClient("busy", func(ctx context.Context, client *clientv3.Client) error {
		for ; ctx.Err() == nil; pause(ctx, time.Millisecond) {
			for range client.Watch(ctx, "/services/", clientv3.WithPrefix(), clientv3.WithRev(1)) {
			}
		}
		return nil
	}, services.Workload())

	r := runFollower(t, busy, "trial running; CompactWatch(alpha, 1, Watch:/services/*)")
	require.NotEmpty(t, r.Failed(), r)
	require.Equal(t, "compacted-revision", r.Failed()[0].Diagnosis, r)
}

// This client misses updates because it ignores a failed read after a compaction. The diagnosis must be compacted-revision. The diagnosis
// missed-updates would advise it to resume from its last revision, which has been compacted.
func TestFailedReadAfterACompactionIsNamed(t *testing.T) {
	testutil.SkipIfShort(t)
	r := runFollower(t, follower{ignoresRead: true}.candidate(), "compacted-then-reads-fail")
	require.NotEmpty(t, r.Failed(), r)
	require.Equal(t, "compacted-revision", r.Failed()[0].Diagnosis, r)
}
