package contracts

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/zeromicro/go-zero/core/logx"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli"
	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
	"github.com/stormwatch/stormwatch/scenarios"
)

func catalogue() cli.Catalogue {
	endpointsOnly := func(c harness.Candidate) harness.Candidate {
		c.NoCredentials = true
		return c
	}
	naming := contract.NewCache("naming", namingEntry, namingEndpoints)
	naming.Client = harness.RecommendedSettings
	return cli.Catalogue{Scenarios: scenarios.All(), Candidates: []harness.Candidate{
		naming,
		endpointsOnly(contract.NewCache("dskit", ringEntry, dskitWatchKey)),
		endpointsOnly(contract.NewCache("go-kit-instancer", plainEntry, goKitInstancer)),
		endpointsOnly(contract.NewCache("go-zero-subscriber", plainEntry, goZeroSubscriber)),
		endpointsOnly(contract.NewRegistration("go-kit-register", goKitRegister)),
		endpointsOnly(contract.NewRegistration("go-zero-publisher", goZeroPublisher)),
	}}
}

// Each scenario runs in a child process of the test binary, since go-zero has global state.
func TestMain(m *testing.M) {
	logx.Disable()
	cli.Child(catalogue())
	os.Exit(m.Run())
}

// pullRequest holds the first ten scenarios of the scenario list "pull-request", except for request-faults.
var pullRequest = strings.Fields(`leader-moved compacted-while-away registration-lease-revoked leader-isolated close-while-everything-hangs
	auth-token-expired registration-lease-lost compacted-then-isolated hung-leader-disk`)

// The adapters that were written for the contract tests also run the scenarios, without any change. A language model, and not a person, has
// judged the problems listed here to be real.
func TestAdaptersRunTheScenarios(t *testing.T) {
	noClose := []string{"close-leak", "leaks: goroutine-left"}
	for _, c := range []struct {
		name            string
		always, atTimes []string
		hasNoTrials     bool
	}{
		{name: "naming", always: []string{"no-require-leader", "stale-watch"}},
		{
			name:    "dskit",
			always:  []string{"compacted-revision", "watch-gap", "no-require-leader", "stale-watch", "too-many-pings"},
			atTimes: noClose,
		},
		{name: "go-kit-instancer", always: []string{"compacted-revision", "no-require-leader", "stale-watch"}, atTimes: noClose},
		{
			name:   "go-zero-subscriber",
			always: []string{"nothing lost: vanished", "stale-watch"},
			// An instance that has vanished from the subscriber's list never returns, which can also fail these two checks.
			atTimes: append([]string{"freshness", "no way back"}, noClose...),
		},
		{
			name:    "go-kit-register",
			always:  []string{"lease-not-replaced", "leaks: hung-close"},
			atTimes: append([]string{"leaks: connection-left", "leaks: lease-left"}, noClose...),
		},
		{
			name:        "go-zero-publisher",
			always:      []string{"no-retry"},
			atTimes:     append([]string{"own keys", "leaks: watch-left", "leaks: lease-left"}, noClose...),
			hasNoTrials: true, // The trials of request-faults share a process, which go-zero's global WaitGroup does not allow.
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			known := filepath.Join(t.TempDir(), "known.txt")
			require.NoError(t, os.WriteFile(known, []byte(strings.Join(slices.Concat(c.always, c.atTimes), "\n")), 0o600))
			args := append([]string{"run", "--manager", c.name, "--known", known}, pullRequest...)
			if !c.hasNoTrials {
				args = append(args, "request-faults")
			}

			var out bytes.Buffer
			require.Zero(t, cli.Execute(t.Context(), catalogue(), args, &out, &out), out.String())
			for _, problem := range c.always {
				require.Contains(t, out.String(), problem)
			}
			if c.name == "go-zero-subscriber" {
				require.NotContains(t, out.String(), "compacted-revision", "it does read its keys again")
			}
		})
	}
}
