package scenarios_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/fakes/lock"
	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/fakes/tidb"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// firedInTime matches the end of the report of a passed run, in which an idle timeout of 10 s fired on time.
const firedInTime = `passed\n  idle timeout fired after 10(\.0\d+)?s of silence, with 10s declared.*$`

// topologyClient returns a client that watches the keys of TiDB's servers, and has a correct idle timeout of 10 s.
func topologyClient() *timedClient {
	return &timedClient{
		workload: tidb.Workload(), prefixes: []string{tidb.TopologyPrefix}, kinds: []string{tidb.Backend},
		declared: harness.ManagerTiming{IdleTimeout: 10 * time.Second, ProgressInterval: 3 * time.Second}, idleTimer: 10 * time.Second,
	}
}

// unreported returns an option that makes a client end a silent watch after the given time, without reporting an error.
func unreported(after time.Duration) func(*timedClient) {
	return func(c *timedClient) {
		c.hidesError = true
		c.idleTimer = after
	}
}

// coarse is like unreported, but the client also declares with IdleUnreported that its timeout is only an upper bound.
func coarse(after time.Duration) func(*timedClient) {
	return func(c *timedClient) {
		unreported(after)(c)
		c.declared.IdleUnreported = true
	}
}

func TestProgressDroppedExplainsItsOutcome(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)
	const second = time.Second
	for _, c := range []struct {
		name    string
		change  func(*timedClient)
		outcome record.Outcome
		text    string
	}{
		{
			"fails if a timeout declared as 10 s fires after 4 s",
			func(c *timedClient) { c.idleTimer = 4 * second }, record.Failed, "10s had passed .* silent for more than 4s",
		},
		{
			"fails if a timeout declared as 10 s fires after 15 s",
			func(c *timedClient) { c.idleTimer = 15 * second }, record.Failed, "after 15s of silence: its idle timeout of 10s",
		},
		{"fails if the declared idle timeout never fires", func(c *timedClient) { c.idleTimer = 0 }, record.Failed, "late or never"},
		{
			"is skipped if the client's own writes keep its watch from being idle",
			func(c *timedClient) { c.writeEvery = 4 * second }, record.Skipped, "own writes to /topology/tidb/heartbeat",
		},
		{
			"passes if the client's own writes are further apart than its timeout",
			func(c *timedClient) { c.writeEvery = 14 * second }, record.Passed, firedInTime,
		},
		{
			"passes if the client's error lacks the method IdleTimeout",
			func(c *timedClient) { c.plainError = true }, record.Passed, firedInTime,
		},
		{
			"fails if the client keeps its watch, and its error lacks the method IdleTimeout",
			func(c *timedClient) { c.plainError, c.keepsWatch = true, true }, record.Failed, "kept the watch",
		},
		{"passes if the client ends its watch on time without an error", unreported(10 * second), record.Passed, firedInTime},
		{"is skipped if the client ends its watch 3 s early without an error", unreported(7 * second), record.Skipped, "before its idle"},
		{"fails if the client ends its watch 1 s late without an error", unreported(11 * second), record.Failed, "late or never"},
		{
			"passes with a note if the client ends its watch 3 s before its upper bound",
			coarse(7 * second), record.Passed, "(?s)not tested: whether .* fires early.*fired after 7s of silence, with 10s declared",
		},
		{"fails if the client declares IdleUnreported but never ends its watch", coarse(0), record.Failed, "late or never"},
		{
			"is skipped if the client declares no idle timeout",
			func(c *timedClient) { c.declared.IdleTimeout = 0 }, record.Skipped, "IdleTimeout .* Timing",
		},
		{
			"fails and suggests Kinds if the client omits the kinds that it follows",
			func(c *timedClient) { c.kinds = nil }, record.Failed, `Kinds to \[\]string{"backend"}`,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			client := topologyClient()
			c.change(client)

			r := executeBriefly(t, 1, scenarioByName(t, "progress-dropped"), client.candidate())
			assert.Equal(t, c.outcome, r.Outcome, r.String())
			assert.Regexp(t, c.text, r.String())
		})
	}
}

func TestUnreportedEarlyTimerFails(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	client := topologyClient()
	unreported(9 * time.Second)(client)
	r := executeBriefly(t, 1, scenarioByName(t, "progress-dropped-everywhere"), client.candidate())
	assert.Equal(t, record.Failed, r.Outcome, r.String())
	want := "idle timeout of 10s: BROKEN in 1 run: it fired early (progress-dropped-everywhere)"
	assert.Contains(t, report.Limits([]*harness.Result{r}), want)
}

func TestUnreportedTimeoutMustSpareAQuietCluster(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	client := topologyClient()
	unreported(client.idleTimer)(client)
	client.declared.ProgressInterval = 0

	r := executeBriefly(t, 1, scenarioByName(t, "reset-while-quiet"), client.candidate())
	assert.Contains(t, r.String(), "of silence, but no fault was in force")
}

func TestDroppedProgressRequestsMakeTimeoutDue(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	client := topologyClient()
	client.idleTimer = 12 * time.Second

	r := runFollower(t, client.candidate(), "watch alpha/m1; 1s for 30s Rest(alpha); 5s for 25s DropProgressRequests(alpha/m1)")
	require.Contains(t, r.String(), "fired late")
}

// While the client is cut off, the member cannot see the client end its watch. The harness must not conclude that the client's idle timeout
// failed to fire.
func TestCutOffMemberAccusesNoUnreportedTimeout(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	client := topologyClient()
	unreported(client.idleTimer)(client)

	r := runFollower(t, client.candidate(), "watch alpha/m1; 1s for 40s Rest(alpha); 5s for 30s BlackholeManager(alpha, 1)")
	require.Equal(t, record.Passed, r.Outcome, r.String())

	r.Record.Deliveries = nil // Remove the deliveries, which the harness cannot record for a client with its own resolver.
	unseen := harness.Judged(*r, r.Record)
	require.Equal(t, record.Passed, unseen.Outcome, unseen.String())
	require.Contains(t, unseen.String(), "not tested: whether it ends the watch")
}

func TestRunLogsWhatIdleRequirementLeftUntested(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	body := func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager(harness.WatchOn(alpha.Leader()))
		w.Inject(fault.DropProgress(alpha.Leader())).RequireIdleTimeout(alpha)
	}
	s := harness.Scenario{Name: "idle", Clusters: []harness.Spec{{Name: "alpha", Members: 3}}, Body: body}

	for manager, want := range map[string]string{
		"reference": "is skipped\n  not tested: the workload's updates kept .* call PauseLoad",
		"naive":     "passed\n  not tested: the manager declares no idle timeout",
	} {
		log := &testLog{TB: t}
		harness.Run(log, virtual.New(t, 1), s, managerByName(t, manager), harness.Options{Seed: 1})
		assert.Regexp(t, want, log.text)
	}
}

// testLog is a testing.TB that collects everything that is logged to it.
type testLog struct {
	testing.TB
	text string
}

func (l *testLog) Log(args ...any)                 { l.text += fmt.Sprintln(args...) }
func (l *testLog) Logf(format string, args ...any) { l.Log(fmt.Sprintf(format, args...)) }

func TestHiddenReconnectDoesNotEndSilence(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	r := executeBriefly(t, 1, scenarioByName(t, "reset-while-quiet"), managerByName(t, "br"))
	assert.Contains(t, report.Problems([]*harness.Result{r}), "began ahead of its member's revision")
	assert.NotContains(t, r.String(), "fired early")
}

func TestLaterIdleTimeoutsAreJudged(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)
	for name, c := range map[string]struct {
		sameError  bool
		laterTimer time.Duration
		outcome    record.Outcome
		text       string
	}{
		"passes if every timeout fires on time and reports the same error value": {true, 0, record.Passed, firedInTime},
		"fails if the timeouts after the first fire 2 s late":                    {false, 12 * time.Second, record.Failed, "fired late"},
		"fails if the timeouts after the first fire 2 s late with the same error value": {
			true, 12 * time.Second, record.Failed, "had fired before",
		},
		"fails if the timeouts after the first fire 2 s early": {false, 8 * time.Second, record.Failed, "fire[ds] early"},
		"fails if the timeouts after the first fire 2 s early with the same error value": {
			true, 8 * time.Second, record.Failed, "fire[ds] early",
		},
	} {
		t.Run(name, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			client := topologyClient()
			client.sameError = c.sameError
			client.laterTimer = c.laterTimer

			r := executeBriefly(t, 1, scenarioByName(t, "progress-dropped-everywhere"), client.candidate())
			assert.Equal(t, c.outcome, r.Outcome, r.String())
			assert.Regexp(t, c.text, r.String())
		})
	}
}

func TestTimerOnAKeptWatchIsJudged(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)
	const bothCauses = "either its timer is not set to the same timeout again, or it repeats an equal error"
	for name, c := range map[string]struct {
		firesOnce, sameError, clearsError bool
		repeatTimer                       time.Duration
		outcome                           record.Outcome
		text                              string
	}{
		"passes if each timeout reports a new error value": {clearsError: true, outcome: record.Passed, text: "manager timed: passed"},
		"is skipped if each timeout reports the same error value and a response clears it": {
			sameError: true, clearsError: true, outcome: record.Skipped, text: bothCauses,
		},
		"is skipped if the timer fires again only after 30 s of the same silence": {
			repeatTimer: 30 * time.Second, outcome: record.Skipped, text: bothCauses,
		},
		"is skipped if the timer fires only once and its error stays in the view": {
			firesOnce: true, outcome: record.Skipped, text: bothCauses,
		},
		"fails if the timer fires only once and a response clears its error": {
			firesOnce: true, clearsError: true, outcome: record.Failed, text: "had fired before",
		},
	} {
		t.Run(name, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			client := topologyClient()
			client.keepsWatch = true
			client.firesOnce = c.firesOnce
			client.repeatTimer = c.repeatTimer
			client.sameError = c.sameError
			client.clearsError = c.clearsError

			r := executeBriefly(t, 1, scenarioByName(t, "progress-dropped-everywhere"), client.candidate())
			assert.Equal(t, c.outcome, r.Outcome, r.String())
			assert.Regexp(t, c.text, r.String())
		})
	}
}

// The diagnosis false-idle-timeout advises the user to request progress. This client already does, and fails only because its timer is too
// short, so it must not get that diagnosis.
func TestEarlyTimerOnQuietClusterHasNoDiagnosis(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	client := topologyClient()
	client.idleTimer = client.declared.ProgressInterval / 2

	r := runFollower(t, client.candidate(), "1s for 15s Rest(alpha)")
	require.Contains(t, r.FailedChecks(), "idle timeout")
	require.NotContains(t, r.String(), "false-idle-timeout")
}

func TestOneTaskWorkloadSuitsWaiterOfOneTask(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	const prefix = "/tidb/br-stream/checkpoint/backup/"
	outcomes := map[*harness.Workload]record.Outcome{tidb.OneTaskWorkload(): record.Passed, tidb.Workload(): record.Failed}
	for workload, want := range outcomes {
		client := &timedClient{workload: workload, prefixes: []string{prefix}, kinds: []string{tidb.Checkpoint}}
		r := runFollower(t, client.candidate(), "until 10s")
		require.Equal(t, want, r.Outcome, r.String())
	}
}

// While the load is paused, the cluster's revision must not change. The workload must therefore keep renewing its leases, because an
// expired lease would delete keys and so raise the revision.
func TestPausedWorkloadKeepsTheRevision(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	for _, workload := range []*harness.Workload{tidb.Workload(), services.Workload(), lock.Workload(), services.Documents()} {
		body := func(w *harness.World) {
			alpha := w.Cluster("alpha")
			w.StartManager()
			defer alpha.PauseLoad()()

			before := revisionOf(w, alpha)
			w.Sleep(2 * time.Minute)
			assert.Equal(t, before, revisionOf(w, alpha), workload.Name)
		}
		s := harness.Scenario{Name: "pause", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: body}
		client := &timedClient{workload: workload, prefixes: workload.Prefixes}
		r := executeBriefly(t, 1, s, client.candidate())
		assert.Equal(t, record.Passed, r.Outcome, r.String())
	}
}

func revisionOf(w *harness.World, c *harness.Cluster) int64 {
	direct, err := c.Leader().Direct()
	if err != nil {
		w.Abort(err)
	}
	response, err := direct.Get(context.Background(), "/")
	if err != nil {
		w.Abort(err)
	}
	return response.Header.Revision
}
