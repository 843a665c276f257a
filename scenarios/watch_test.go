package scenarios_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/fakes/tidb"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

func TestRecreateScenarioSkipsWithoutRecreatedKeys(t *testing.T) {
	testutil.Long(t)
	staying := services.Workload()
	programs := staying.Programs
	staying.Programs = func() []harness.Program { return programs()[:2] }
	c := scenarios.Reference()
	c.Workloads = []*harness.Workload{staying}
	s := scenarioByName(t, "written-again-while-away")
	r := harness.Execute(t.Context(), virtual.New(t, 1), s, c, options(1, s, c, ""))
	require.Equal(t, record.Skipped, r.Outcome, r.String())
}

// The managers guarded and needs-prev-kv differ only in that the second needs the previous value of a deleted key. A compaction at the
// deletion removes that value, so only the second must fail.
func TestCompactionAtDeletionRemovesPreviousValue(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	s := scenarioByName(t, "compacted-at-deletion")
	for _, workload := range []*harness.Workload{services.Workload(), tidb.Workload()} {
		for name, want := range map[string]record.Outcome{"guarded": record.Passed, "needs-prev-kv": record.Failed} {
			c := managerByName(t, name)
			c.Workloads = []*harness.Workload{workload}
			r := execute(t, s, c)
			require.Equal(t, want, r.Outcome, r.String())
		}
	}
}

func TestMisplacedCompactionIsNoPass(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	staying := services.Workload()
	programs := staying.Programs
	staying.Programs = func() []harness.Program { return programs()[:2] }
	withoutDeletions := scenarios.Reference()
	withoutDeletions.Workloads = []*harness.Workload{staying}

	// This workload also writes an unrelated key all the time, so a deletion never directly follows the last revision that the client has
	// seen.
	busy := services.Workload()
	busy.Programs = func() []harness.Program { return append(programs(), writer("/elsewhere")) }
	withOtherWrites := scenarios.Reference()
	withOtherWrites.Workloads = []*harness.Workload{busy}

	for _, c := range []harness.Candidate{withoutDeletions, withOtherWrites} {
		r := execute(t, scenarioByName(t, "compacted-at-deletion"), c)
		require.Equal(t, record.Skipped, r.Outcome, r.String())
		require.Contains(t, r.Cause, "no deletion of the workload came right after")
	}
}

// writer puts a key at short intervals, even while the load is paused.
func writer(key string) harness.Program {
	return harness.Program{Name: "writer", Run: func(ctx context.Context, l *harness.Ledger) error {
		for {
			if err := l.Put(ctx, clientv3.OpPut(key, "")); err != nil {
				return err
			}
			time.Sleep(40 * time.Millisecond)
		}
	}}
}

func TestStartRevisionIsNotBlamedAfterWrites(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	s := scenarioByName(t, "only-other-keys-written")
	r := execute(t, s, managerByName(t, "guarded"))
	require.Equal(t, record.Passed, r.Outcome, r.String())

	r = execute(t, s, rereaderWithoutProgress())
	require.True(t, r.Record.Watches[0].Ahead)

	text := r.String() + report.Problems([]*harness.Result{r})
	require.Contains(t, text, "Its watch had received no progress notification")
	require.NotContains(t, text, "began ahead")
	require.NotContains(t, text, "without writes")
}

// rereaderWithoutProgress returns a client that never requests progress, and reads its keys again after each event. Each of its watches
// therefore begins at a revision that its member has not reached yet.
func rereaderWithoutProgress() harness.Candidate {
	const timeout = 10 * time.Second
	workload := services.Workload()
	prefix := workload.Prefixes[0]
	follow := func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
		var view harness.View
		for ctx.Err() == nil {
			list, err := client.Get(ctx, prefix, clientv3.WithPrefix())
			if err != nil {
				continue
			}
			values := map[string]string{}
			for _, kv := range list.Kvs {
				values[string(kv.Key)] = string(kv.Value)
			}
			view.Facts = workload.Facts(values)
			publish(view)

			watching, cancel := context.WithCancel(ctx)
			select {
			case <-client.Watch(watching, prefix, clientv3.WithPrefix(), clientv3.WithRev(list.Header.Revision+1)):
			case <-time.After(timeout):
				view.Err = idleError{errors.New("the watch is silent"), timeout}
				publish(view)
			}
			cancel()
		}
		return nil
	}

	c := harness.NewCandidate("rereader", harness.Mirror{Follow: follow}.New, workload)
	c.Timing = func(harness.ManagerTiming) harness.ManagerTiming { return harness.ManagerTiming{IdleTimeout: timeout} }
	return c
}

func TestWatchWithEventsIsNotQuiet(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	c := managerByName(t, "no-progress")
	everything := services.Workload()
	everything.Prefixes = []string{"/"}
	c.Workloads = []*harness.Workload{everything}
	s := scenarioByName(t, "only-other-keys-written")
	s.Clusters = []harness.Spec{{Name: "alpha", Members: 3}}
	r := execute(t, s, c)
	require.Equal(t, record.Skipped, r.Outcome, r.String())
	require.Contains(t, r.Cause, "no quiet watch")
}
