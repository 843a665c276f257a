package scenarios_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// A plain client sees the error that the scenario is named for, whichever member it happens to choose.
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
	require.Equal(t, record.Passed, missed.Outcome, missed)
	assert.Contains(t, missed.String(), missedPut)
	assert.Zero(t, missed.Bound)

	hit := (&plainClient{shape: "writer"}).execute(t, 1, s)
	require.Equal(t, record.Passed, hit.Outcome, hit)
	assert.NotContains(t, hit.String(), missedPut)
	assert.Contains(t, hit.String(), ", Txn) touched nothing")
	assert.Positive(t, hit.Bound)
}
