package scenarios_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// Each scenario must cause the error that it is meant to cause in a plain client, whichever member the client happens to choose.
func TestPlainClientsSeeTheExpectedErrors(t *testing.T) {
	testutil.SkipIfShort(t)
	testutil.Parallel(t)
	for _, c := range []struct {
		scenario, shape, method string
		want                    error
	}{
		{"keepalive-dropped", "registration", "LeaseKeepAlive", errLeaseLost},
		{"compacted-then-reset", "watcher", "Watch", rpctypes.ErrCompacted},
		{"answer-lost", "writer", "Put", context.DeadlineExceeded},
	} {
		t.Run(c.scenario, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}

			for _, seed := range testSeeds(6) {
				client := &plainClient{shape: c.shape}
				r := client.execute(t, seed, scenarioByName(t, c.scenario))
				assert.Contains(t, client.failures(c.method), c.want, "seed %d: %s", seed, r)
			}
		})
	}
}

func TestPasswordChangedKillsTheWatchedMember(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}

	for _, seed := range testSeeds(6) {
		client := &plainClient{shape: "watcher"}
		rec := client.execute(t, seed, scenarioByName(t, "password-changed")).Record
		kill := rec.Faults[len(rec.Faults)-1]
		require.Equal(t, "Kill", kill.Name)
		assert.Equal(t, kill.On, rec.WatchedAt("alpha", kill.From-1), "seed %d", seed)
	}
}

func TestMissedRequestFaultGetsNoRecovery(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}

	const missedPut = ", Put) touched nothing: no such message passed between the client and m"
	s := scenarioByName(t, "answer-lost")

	missed := (&plainClient{shape: "watcher"}).execute(t, 1, s)
	require.Equal(t, record.Skipped, missed.Outcome, missed)
	assert.Contains(t, missed.Cause, "no such message passed between the client and m")
	assert.Zero(t, missed.Bound)

	hit := (&plainClient{shape: "writer"}).execute(t, 1, s)
	require.Equal(t, record.Passed, hit.Outcome, hit)
	assert.NotContains(t, hit.String(), missedPut)
	assert.Contains(t, hit.String(), ", Txn) touched nothing")
	assert.Positive(t, hit.Bound)
}

func TestNoteNamesOnlyTheFaultsThatMissed(t *testing.T) {
	testutil.SkipIfShort(t)
	testutil.Parallel(t)
	const dropPuts = `5s for 5s Failpoint(alpha, stormwatch/alpha/leader/unary/Put, 2*return("drop")->return(250))`
	for name, c := range map[string]struct {
		shape, steps string
		isNoted      bool
	}{
		"notes that an alarm did not affect a client that only renews a lease":   {"registration", "5s for 5s Alarm(alpha)", true},
		"has no note if an alarm stops the updates on the client's watch":        {"watcher", "5s for 5s Alarm(alpha)", false},
		"notes that a failpoint for Put did not affect a client that only reads": {"watcher", dropPuts, true},
		"has no note if a failpoint for Put hits the client's writes":            {"writer", dropPuts, false},
	} {
		t.Run(name, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			s, err := schedule.Parse("cluster alpha 1; " + c.steps)
			require.NoError(t, err)
			r := (&plainClient{shape: c.shape}).execute(t, 1, s.Scenario("steps"))
			if c.isNoted {
				require.Equal(t, record.NotJudged, r.Outcome, r)
			} else {
				require.Equal(t, record.Passed, r.Outcome, r)
			}
			require.Equal(t, c.isNoted, strings.Contains(r.String(), "touched nothing"), r)
		})
	}
}

// A scenario about leases is normally skipped for a client without a lease. This client also leaks a goroutine, and the skip must not hide
// that failure.
func TestSkipWithoutLeaseHidesNoFailure(t *testing.T) {
	testutil.SkipIfShort(t)
	leaky := harness.NewClient("leaky", func(ctx context.Context, client *clientv3.Client) error {
		defer func() { go time.Sleep(time.Minute) }()
		return (&plainClient{shape: "watcher"}).run(ctx, client)
	}, harness.Keys(map[string]string{"/shop/limit": "17"}))
	r := execute(t, scenarioByName(t, "keepalive-dropped"), leaky)
	require.Equal(t, []string{"leaks"}, r.FailedChecks(), r)
}
