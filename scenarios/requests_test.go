package scenarios_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/pingcap/failpoint"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"google.golang.org/grpc/connectivity"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func runTrial(t *testing.T, text string, c harness.Candidate) *harness.Result {
	t.Helper()
	s, err := schedule.Parse(text)
	require.NoError(t, err)
	return execute(t, s.Scenario("trial"), c)
}

func TestEachRequestFaultFindsItsBug(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)
	for _, c := range []struct {
		name, trial        string
		bug                shop
		diagnosis, symptom string
	}{
		{
			"reports error-not-retried if the client gives up after a refused write",
			"trial startup; RefuseRequest(alpha, 1, CompareAndPut:/owner)",
			shop{stopsAfter: "create"},
			"error-not-retried",
			"After etcd refused one CompareAndPut of /owner at startup, it had no watch of /shop/* after 75 s.",
		},
		{
			"fails if the client waits for its own key after a lost response", "trial startup; LoseResponse(alpha, 1, CompareAndPut)",
			shop{waitsForOwnKey: true},
			"", // The client does retry, so the diagnosis error-not-retried would be wrong.
			"After etcd lost the response to one CompareAndPut of /owner at startup, it had no watch of /shop/*",
		},
		{
			"reports error-not-retried if the client gives up after a read times out",
			"trial startup; StallRead(alpha, 1, Range)",
			shop{stopsAfter: "read"},
			"error-not-retried", "/shop/* time out",
		},
		{
			"reports leak-after-error if a failed read leaves a watch open", "trial startup; StallRead(alpha, 1, Range)",
			shop{watchesFirst: true, leaksWatch: true},
			"leak-after-error",
			"it had 2 open watches (at most 1 without a fault)",
		},
		{
			"reports watch-gap if a key changes between the read and the watch", "trial startup; ChangeAfterRead(alpha, 1, Range)",
			shop{watchesFromNow: true},
			"watch-gap",
			"After /shop/limit changed between its read and its watch of /shop/* at startup, it had not received that change",
		},
		{
			"reports watch-gap if constant writes keep the client from rereading", "trial startup; ChangeAfterReadBusy(alpha, 1, Range)",
			shop{watchesFromNow: true, rereadsWhenSilent: true},
			"watch-gap", "its watch of the busy range /shop/*",
		},
		{
			"reports watch-not-reopened if the client gives up when etcd ends its watch",
			"trial running; EndWatch(alpha, 1, Watch)",
			shop{stopsAfter: "watch"},
			"watch-not-reopened", "etcd ended its watch",
		},
		{
			"reports compacted-revision if the client keeps watching a compacted revision",
			"trial running; CompactWatch(alpha, 1, Watch)",
			shop{ignoresCompaction: true},
			"compacted-revision", "kept asking",
		},
		{
			"fails if the client gives up when etcd is unreachable at startup",
			"trial startup; RefuseConnections(alpha, 1)",
			shop{stopsAfter: "create"},
			"", "etcd was unreachable for 7 s",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			r := runTrial(t, c.trial, c.bug.candidate())
			require.Equal(t, []string{"recovery"}, r.FailedChecks(), r)
			require.Equal(t, c.diagnosis, r.Failed()[0].Diagnosis, r)
			require.Contains(t, r.Failed()[0].Symptom, c.symptom)
		})
	}
}

func TestDelayedWriteMustSpareTheRival(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	r := runTrial(t, "trial running; HoldWrite(alpha, 1, TxnDelete:/primary)", publisher(false))
	require.Equal(t, record.Failed, r.Outcome, r)
	require.Contains(t, r.Failed()[0].Symptom, "that write removed the rival's key /primary")

	r = runTrial(t, "trial running; HoldWrite(alpha, 1, CompareAndDelete:/primary)", publisher(true))
	require.Equal(t, record.Passed, r.Outcome, r)
}

func TestCorrectClientsPassAllTrials(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)
	workload := shop{}.candidate().Workloads[0]
	for name, c := range map[string]struct {
		client harness.Candidate
		note   string
	}{
		"passes a client that reads and then watches":          {shop{}.candidate(), "12 trials passed, 0 failed"},
		"passes a client whose reads are serializable":         {shop{serializable: true}.candidate(), "12 trials passed, 0 failed"},
		"passes a client that opens its watch before it reads": {shop{watchesFirst: true}.candidate(), "trials passed, 0 failed"},
		"passes a client that exits after a failed start and notes that it needs a supervisor": {
			shop{returnsErrors: true}.candidate(), "it needs a supervisor",
		},
		"passes a client that takes a new lease and lock for each job": {
			harness.NewClient("jobs", jobs, workload), "trials passed, 0 failed",
		},
		"passes a client that polls after its watch fails and notes that it is slow": {
			harness.NewClient("falls-back", fallsBack, workload), "slow: it took 20s to recover after etcd ended its watch",
		},
		"passes a client that only watches and never reads": {harness.NewClient("listens", listens, workload), "5 trials passed, 0 failed"},
	} {
		t.Run(name, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			r := execute(t, scenarioByName(t, "request-faults"), c.client)
			require.Equal(t, record.Passed, r.Outcome, r)
			require.Contains(t, r.String(), c.note)
			require.NotContains(t, r.String(), "failed once")
		})
	}
}

func TestFailedTrialNamesItsSchedule(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	bug := shop{stopsAfter: "watch"}.candidate()
	bug.Within.Any = 20 * time.Second
	r := execute(t, scenarioByName(t, "request-faults"), bug)
	require.Len(t, r.Failed(), 2, r)
	for _, v := range r.Failed() {
		require.Contains(t, v.Symptom, "after 20 s")
		require.Equal(t, v.Symptom, runTrial(t, v.Trial, bug).Failed()[0].Symptom)
	}

	saved := report.NewRun(r, "")
	require.Len(t, saved.Record.Violations, 1, "the timeline is that of one trial")
	require.Len(t, saved.Trials, 8)
	for _, trial := range saved.Trials {
		if trial.Outcome == record.Failed {
			require.Len(t, trial.Record.Clusters[0].Members, 3)
			require.Len(t, trial.Record.Violations, 1)
		}
	}
}

func TestCheckRunsAfterEachTrial(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	// This client has a bug: it repeats its increment after an error, although etcd may have applied the first attempt.
	counter := harness.NewClient("counter", func(ctx context.Context, client *clientv3.Client) error {
		for count := true; count && ctx.Err() == nil; pause(ctx, time.Second) {
			_, err := attempt(ctx, func(ctx context.Context) (*clientv3.TxnResponse, error) {
				return client.Txn(ctx).If(clientv3.Compare(clientv3.Version("/count"), "<", 9)).Then(clientv3.OpPut("/count", "")).Commit()
			})
			count = err != nil
		}
		return shop{}.run(ctx, client)
	}, shop{}.candidate().Workloads[0])
	counter.Check = func(ctx context.Context, _ string, client *clientv3.Client) error {
		read, err := client.Get(ctx, "/count")
		if err == nil && (len(read.Kvs) == 0 || read.Kvs[0].Version != 1) {
			err = errors.New("it has not counted exactly once")
		}
		return err
	}
	require.Equal(t, record.Passed, runTrial(t, "trial startup; RefuseRequest(alpha, 1, CompareAndPut:/count)", counter).Outcome)
	r := runTrial(t, "trial startup; LoseResponse(alpha, 1, CompareAndPut:/count)", counter)
	require.Equal(t, []string{"end state"}, r.FailedChecks(), r)
	require.Regexp(t, `(?s)^After etcd lost the response .* it has not counted exactly once`, r.Failed()[0].Symptom)
}

func TestTrialsAreBounded(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	s := scenarioByName(t, "request-faults")
	r := harness.Execute(t.Context(), virtual.New(t, 1), s, shop{}.candidate(), harness.Options{Trials: 3})
	require.Contains(t, r.String(), "3 trials passed, 0 failed, and 7 were left out; --trials all runs them")
}

func TestTrialStartsAfterTheFirstWrites(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	r := runTrial(t, "trial running; EndWatch(alpha, 1, Watch)", managerByName(t, "watches-from-now")).Record
	require.Less(t, r.Commits[0].At, r.ManagerStart)
	for _, c := range r.Commits {
		require.NotEqual(t, r.ManagerStart, c.At, "the write of %s races with the manager's read and watch", c.Subject)
	}
}

func TestFailpointHitsOneRequestOfOneClient(t *testing.T) {
	testutil.Long(t)
	var errs []string
	writer := harness.NewClient("writer", func(ctx context.Context, client *clientv3.Client) error {
		for _, key := range []string{"/other", "/orders/1001", "/orders/new", "/orders/1003"} {
			_, err := client.Put(ctx, key, "")
			read, _ := client.Get(ctx, key)
			errs = append(errs, fmt.Sprint(read.Count, " ", err))
		}
		return shop{}.run(ctx, client)
	}, shop{}.candidate().Workloads[0])
	body := func(w *harness.World) {
		const path = "stormwatch/alpha/m1/request/1/Put:/orders/*"
		assert.NoError(t, w.CheckSwitch(path, `return("refuse")`))
		assert.ErrorContains(t, w.CheckSwitch("stormwatch/alpha/m1/request/Put", `return("refuse")`), "such as request/1/Put")
		assert.NoError(t, failpoint.Enable(path, `1*return("refuse")->1*return("drop")`))
		defer failpoint.Disable(path)
		w.StartManager()
	}
	execute(t, harness.Scenario{Name: "failpoint", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: body}, writer)
	require.Equal(t, []string{
		"1 <nil>", "0 etcdserver: too many requests", "1 etcdserver: request timed out, possibly due to previous leader failure", "1 <nil>",
	}, errs)
}

func TestFailpointHoldsTheResponseToARead(t *testing.T) {
	testutil.Long(t)
	var counts []int64
	reader := harness.NewClient("reader", func(ctx context.Context, client *clientv3.Client) error {
		time.AfterFunc(time.Second, func() { _, _ = client.Put(ctx, "/new", "") })
		for range 2 {
			read, err := client.Get(ctx, "/new")
			if err != nil {
				return err
			}
			counts = append(counts, read.Count)
		}
		return shop{}.run(ctx, client)
	}, shop{}.candidate().Workloads[0])
	body := func(w *harness.World) {
		const path = "stormwatch/alpha/m1/request/1/Range"
		assert.NoError(t, failpoint.Enable(path, `1*return("3s")`))
		defer failpoint.Disable(path)
		w.StartManager()
	}
	execute(t, harness.Scenario{Name: "failpoint", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: body}, reader)
	require.Equal(t, []int64{0, 1}, counts, "the key was written while the first response was held")
}

func TestPromiseLeavesTimeForTheNextRenewal(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	sound := managerByName(t, "sound") // This manager renews its lease only every 30 s, which is longer than the user limit below.
	sound.Within.Any = 15 * time.Second
	r := runTrial(t, "trial running; EndWatch(alpha, 1, Watch)", sound)
	require.Equal(t, record.Passed, r.Outcome, r)
	require.Positive(t, r.Record.Trial.Grace)
	require.Equal(t, sound.Within.Any, r.Record.Trial.Bound())
	require.LessOrEqual(t, r.Recovery, r.Bound)
	unlimited := runTrial(t, "trial running; EndWatch(alpha, 1, Watch)", managerByName(t, "sound"))
	require.Equal(t, unlimited.Recovery, r.Recovery, "a limit changes no measurement")

	sound.Within.Any = 100 * time.Millisecond
	r = runTrial(t, "trial running; EndWatch(alpha, 1, Watch)", sound)
	require.Equal(t, record.NotJudged, r.Outcome, r)
}

func TestTrialBoundLeavesOutTheStart(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	startsSlowly := func(ctx context.Context, client *clientv3.Client) error {
		time.Sleep(2 * time.Second)
		for range client.Watch(ctx, "/shop/", clientv3.WithPrefix()) {
		}
		return ctx.Err()
	}
	c := harness.NewClient("slow", startsSlowly, harness.Keys(map[string]string{"/shop/limit": "1"}))
	c.Within.Any = 30 * time.Second

	r := runTrial(t, "trial startup; RefuseConnections(alpha, 1)", c)
	require.Equal(t, record.Passed, r.Outcome, r)
	require.Greater(t, r.Record.Trial.Limit, c.Within.Any)
	require.Equal(t, c.Within.Any, r.Bound)
}

// A client that already has the fix of a diagnosis, and fails a trial for another reason, must not get that diagnosis.
func TestTrialDiagnosesSpareTheirNeighbours(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	// This client replaces a lost lease and retries a refused grant, but puts its key only if its very first grant succeeds, and never
	// again.
	putsOnce := harness.NewClient("puts-once", func(ctx context.Context, client *clientv3.Client) error {
		for first := true; ctx.Err() == nil; first = false {
			if session, err := concurrency.NewSession(client, concurrency.WithTTL(10), concurrency.WithContext(ctx)); err == nil {
				if first {
					_, _ = client.Put(ctx, "/owner", "me", clientv3.WithLease(session.Lease()))
				}
				<-session.Done()
			}
			pause(ctx, time.Second)
		}
		return nil
	}, harness.Keys(nil))
	for _, trial := range []string{"trial running; LoseLease(alpha)", "trial startup; RefuseRequest(alpha, 1, LeaseGrant)"} {
		r := runTrial(t, trial, putsOnce)
		require.Equal(t, record.Failed, r.Outcome, r)
		require.Contains(t, r.Failed()[0].Symptom, "it had no key /owner under a lease")
		require.Empty(t, r.Failed()[0].Diagnosis, r)
	}
}

func TestTrialFailsInVirtualTimeAlthoughItsFailureVaries(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	// After a lost lease, this client puts only one of its two keys again. If step is 0, the same key is missing when the trial is
	// repeated. If step is 1, the other key is missing.
	for step := range 2 {
		next := 0
		fickle := harness.NewClient("fickle", func(ctx context.Context, client *clientv3.Client) error {
			for keys := []string{"/a", "/b"}; ctx.Err() == nil; pause(ctx, time.Second) {
				session, err := concurrency.NewSession(client, concurrency.WithTTL(10), concurrency.WithContext(ctx))
				if err != nil {
					continue
				}
				for _, key := range keys {
					_, _ = client.Put(ctx, key, "me", clientv3.WithLease(session.Lease()))
				}
				if <-session.Done(); ctx.Err() == nil && len(keys) > 1 {
					keys, next = keys[next:next+1], next+step
				}
			}
			return nil
		}, harness.Keys(nil))
		r := runTrial(t, "trial running; LoseLease(alpha)", fickle)
		require.Equal(t, record.Failed, r.Outcome, r)
	}
}

func TestRetryAndExitAreNotCalledRunningOn(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	// After an error this client starts over, and then waits forever for the key that its own first attempt created.
	startsOver := func(ctx context.Context, client *clientv3.Client) error {
		for ; ctx.Err() == nil; pause(ctx, time.Second) {
			if (shop{waitsForOwnKey: true}).create(ctx, client) != nil {
				continue
			}
			if _, err := client.Put(ctx, "/id", ""); err == nil {
				return shop{}.run(ctx, client)
			}
		}
		return nil
	}
	returns := func(ctx context.Context, client *clientv3.Client) error {
		client.Watch(ctx, "/shop/", clientv3.WithPrefix())
		for ; ctx.Err() == nil; pause(ctx, time.Second) {
			if _, err := client.Put(ctx, "/id", ""); err != nil {
				return err
			}
		}
		return nil
	}

	workload := shop{}.candidate().Workloads[0]
	for when, c := range map[string]harness.Candidate{
		"startup": harness.NewClient("starts-over", startsOver, workload),
		"running": harness.NewClient("returns", returns, workload),
	} {
		r := runTrial(t, "trial "+when+"; RefuseRequest(alpha, 1, Put:/id)", c)
		require.Equal(t, record.Failed, r.Outcome, r)
		require.Empty(t, r.Failed()[0].Diagnosis, r)
	}
}

func TestEndWatchClosesTheConnection(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	closed := false
	c := harness.NewClient("notices", func(ctx context.Context, client *clientv3.Client) error {
		client.Watch(ctx, "/shop/", clientv3.WithPrefix())
		if client.ActiveConnection().WaitForStateChange(ctx, connectivity.Ready) && ctx.Err() == nil {
			closed = true
		}
		<-ctx.Done()
		return nil
	}, shop{}.candidate().Workloads[0])

	r := runTrial(t, "trial running; EndWatch(alpha, 1, Watch)", c)
	require.Equal(t, record.Passed, r.Outcome, r)
	require.True(t, closed)
}

func TestTypedKindHitsItsRequest(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	c := harness.NewClient("writer", func(ctx context.Context, client *clientv3.Client) error {
		for _, key := range []string{"/商店/货币", "/商店/限额", "/orders/last", "/orders/1001"} {
			_, _ = client.Put(ctx, key, "")
		}
		return shop{}.run(ctx, client)
	}, shop{}.candidate().Workloads[0])

	for typed, hit := range map[string]string{"/商店/限额": "/商店/限额", "/*/last": "/orders/last", "/orders/*": "/orders/*"} {
		r := runTrial(t, "trial startup; RefuseRequest(alpha, 1, Put:"+typed+")", c)
		require.Equal(t, hit, r.Record.Trial.Kind.Key, r)
	}
}

func TestTrialsFindGapAfterSerializableRead(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	c := shop{serializable: true, watchesFromNow: true}.candidate()
	c.Within.Any = 10 * time.Second
	r := execute(t, scenarioByName(t, "request-faults"), c)
	require.Equal(t, record.Failed, r.Outcome, r)
	require.Equal(t, "watch-gap", r.Failed()[0].Diagnosis, r)
	require.Contains(t, r.Failed()[0].Trial, "SerializableRange:/shop/*")
}
