package main

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli"
)

// The session checks for expiry once a second, and counts from the arrival of the last response.
func TestConcurrencyLockAllowsTwoOwners(t *testing.T) {
	for scenario, long := range map[string]string{"owner-blackholed": `([1-4]?\d\d|500)ms`, "owner-frozen": `1(\.[0-4]\d*|\.5)?s`} {
		var out bytes.Buffer
		cli.Execute(t.Context(), catalogue(), []string{"run", scenario, "--manager", "concurrency-owners", "--verbose"}, &out, &out)
		require.Regexp(t, `one owner: alpha: two managers owned (lock backup|leadership scheduler) for `+long+`, from `, out.String())
	}
}

// A standby may lose its lease while it starts. If our adapter gave up then, Vitess' old leader would stay the only one, and pass.
func TestVitessCampaignsAgainAfterAnError(t *testing.T) {
	failed := run(t, "try", "trial startup; LoseLeaseBeforeWrite(alpha, 1, CompareAndPut)", "--manager", "vitess-election")
	require.Equal(t, map[string][]string{"schedule": nil}, failed)
}
