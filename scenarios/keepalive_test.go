package scenarios_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

var deadConnectionScenarios = []string{"member-frozen", "client-blackholed", "half-open-connection", "two-members-blackholed"}

func runWithSeed(t *testing.T, scenario string, c harness.Candidate, seed uint64) *harness.Result {
	t.Helper()
	s := scenarioByName(t, scenario)
	return harness.Execute(t.Context(), virtual.New(t, seed), s, c, options(seed, s, c, ""))
}

func TestAdvisedKeepalivePassesWithMargin(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)
	for _, scenario := range deadConnectionScenarios {
		for _, seed := range testSeeds(1) {
			t.Run(fmt.Sprint(scenario, "/", seed), func(t *testing.T) {
				if testutil.Delegated(t) {
					return
				}
				r := runWithSeed(t, scenario, watcher{}.candidate(), seed)
				require.Equal(t, record.Passed, r.Outcome, r)
				require.Greater(t, r.MaxStaleness, 10*time.Second, "only the keepalive can have ended the connection")
				require.Less(t, r.MaxStaleness, r.Bound-2*time.Second)
			})
		}
	}
}

func TestMissingKeepaliveFails(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	for _, scenario := range append(deadConnectionScenarios, "cluster-blackholed") {
		r := runWithSeed(t, scenario, watcher{noKeepalive: true}.candidate(), 1)
		require.True(t, slices.ContainsFunc(r.Failed(), func(v record.Verdict) bool { return v.Diagnosis == "no-keepalive" }), r)
	}
}

func TestSlowKeepaliveGetsNoLongerLimit(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	c := watcher{}.candidate()
	c.Timing = func(bound.Manager) bound.Manager { return bound.Manager{KeepAlive: time.Minute} }
	require.Equal(t, 21650*time.Millisecond, runWithSeed(t, "client-blackholed", c, 1).Bound)
}

func TestPromiseReplacesKeepaliveLimit(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	for _, within := range []harness.Limits{{Any: 8 * time.Second}, {Of: map[string]time.Duration{"Freeze": 8 * time.Second}}} {
		c := watcher{}.candidate()
		c.Within = within
		r := runWithSeed(t, "member-frozen", c, 1)
		require.Contains(t, r.FailedChecks(), "freshness", r)
	}
}

func TestOnlyDeadConnectionsGetKeepaliveLimit(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	for scenario, c := range map[string]harness.Candidate{
		"leader-isolated":   watcher{}.candidate(),
		"endpoint-refuses":  watcher{}.candidate(),
		"client-blackholed": managerByName(t, "reference"),
	} {
		for _, f := range runWithSeed(t, scenario, c, 1).Record.Faults {
			require.Zero(t, f.Bound, "%s in %s", f.Text, scenario)
		}
	}

	r := runWithSeed(t, "client-blackholed", watcher{}.candidate(), 1).Record
	hole := r.Faults[0]
	for _, change := range r.Disruptions("alpha").FailoverWindows {
		require.Equal(t, change.From == hole.From, change.Length() > r.Bounds().FailoverBound(1), change.Why)
	}
}
