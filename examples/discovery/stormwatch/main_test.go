package main

import (
	"cmp"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/scenarios"
)

// The stormwatch command runs each scenario in a child process. In these tests the child is the test binary, so TestMain must call
// cli.Child.
func TestMain(m *testing.M) {
	cli.Child(catalogue())
	os.Exit(m.Run())
}

// The plain client fails the expected check wherever its member silently falls behind. Without keepalive it also keeps dead connections,
// after a restore it mixes old and new data, and after a long outage gRPC's default backoff delays its return. It passes all other
// scenarios, except for a few that depend on luck.
func TestPlainClientFailsOnStaleMember(t *testing.T) {
	mistakes := map[string]string{
		"cluster-blackholed": "gentleness", "hung-apply-of-the-others": "gentleness",
		"cluster-moved-while-cut-off": "gentleness", "cluster-repointed": "gentleness",
	}
	for _, stale := range []string{
		"leader-isolated", "leader-deaf", "leader-unheard", "hung-leader-disk", "hung-then-moved-to-another-hung", "hung-follower-disk",
		"hung-apply", "hung-leader-falls-silent",
		"hung-disk-and-restart-of-the-other", "member-frozen", "client-blackholed", "half-open-connection", "two-members-blackholed",
		"back-one-by-one", "progress-answered-events-withheld", "watch-create-unanswered",
		"quiet-then-frozen", "quiet-then-hung", "both-clusters-hurt", "revision-goes-back", "advertised-address-unreachable",
		"one-watch-silent", "member-falls-silent", "hung-leader-is-all-it-reaches", "client-cut-off-with-minority", "repeated-failovers",
		"refused-write-comes-true", "slow-leader-deposed", "last-cluster-hung", "changed-cluster-hung", "added-cluster-hung",
		"hung-while-other-cluster-down", "last-cluster-restored", "restored-after-outage", "long-outages", hungAndBlackholed().Name,
	} {
		mistakes[stale] = "freshness"
	}
	otherFailures := map[string]string{
		"two-members-blackholed": "gentleness", "back-one-by-one": "gentleness",
		"advertised-address-unreachable": "gentleness", "member-frozen": "gentleness", "client-blackholed": "gentleness",
		"quiet-then-frozen": "gentleness", "revision-goes-back": "nothing lost", "repeated-failovers": "gentleness",
	}
	// Whether the plain client passes these scenarios depends on which member gRPC picks, and on gRPC's random backoff.
	byLuck := map[string]bool{"cluster-removed-while-hung": true, "compacted-while-away": true, "certificate-expired": true}
	for _, s := range catalogue().Scenarios {
		t.Run(s.Name, func(t *testing.T) {
			r := harness.Execute(t.Context(), virtual.New(t, 1), s, plain(), harness.Options{Seed: 1})
			mistake := mistakes[s.Name]
			if mistake == "" && (!byLuck[s.Name] || r.Outcome == record.Passed) {
				require.Contains(t, []record.Outcome{record.Passed, record.Skipped}, r.Outcome, r.String())
				return
			}
			require.Equal(t, record.Failed, r.Outcome, r.String())
			want := []string{cmp.Or(mistake, "freshness")}
			if second := otherFailures[s.Name]; second != "" {
				want = append(want, second)
			}
			// gRPC's random backoff decides whether the client is back before the run ends.
			if s.Name == "long-outages" && slices.Contains(r.FailedChecks(), "nothing lost") {
				want = append(want, "nothing lost")
			}
			require.ElementsMatch(t, want, r.FailedChecks(), r.String())
		})
	}
}

// reference returns Stormwatch's built-in correct client, with this example's workloads. When the plain client fails a run that the
// reference passes, the custom scenario or workload is not to blame.
func reference() harness.Candidate {
	c := scenarios.Reference()
	c.Workloads = plain().Workloads
	return c
}

func TestCustomScenarioDistinguishesClients(t *testing.T) {
	r := harness.Execute(t.Context(), virtual.New(t, 1), hungAndBlackholed(), plain(), harness.Options{Seed: 1})
	require.Contains(t, r.FailedChecks(), "freshness", r.String())

	harness.Run(t, virtual.New(t, 1), hungAndBlackholed(), reference(), harness.Options{Seed: 1})
}

func TestCustomWorkloadDistinguishesClients(t *testing.T) {
	for scenario, plainOutcome := range map[string]record.Outcome{
		"leader-killed": record.Passed, "revision-goes-back": record.Failed, "hung-leader-disk": record.Failed,
	} {
		i := slices.IndexFunc(catalogue().Scenarios, func(s harness.Scenario) bool { return s.Name == scenario })
		run := func(c harness.Candidate) *harness.Result {
			return harness.Execute(t.Context(), virtual.New(t, 1), catalogue().Scenarios[i], c,
				harness.Options{Seed: 1, Workload: deployments().Name})
		}
		require.Equal(t, plainOutcome, run(plain()).Outcome, scenario)
		require.Equal(t, record.Passed, run(reference()).Outcome, scenario)
	}
}

func TestCatalogueIncludesCustomScenario(t *testing.T) {
	require.Len(t, catalogue().Scenarios, len(scenarios.All())+1)
}
