package main

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli"
)

// A concurrency.Session checks for expiry only once a second, and counts its TTL from the arrival of the last response. So an owner notices
// the loss of its lease late, and briefly overlaps with its successor.
func TestConcurrencyLockAllowsTwoOwners(t *testing.T) {
	for scenario, long := range map[string]string{"owner-blackholed": `([1-4]?\d\d|500)ms`, "owner-frozen": `1(\.[0-4]\d*|\.5)?s`} {
		var out bytes.Buffer
		cli.Execute(t.Context(), catalogue(), []string{"run", scenario, "--manager", "concurrency-owners", "--verbose"}, &out, &out)
		require.Regexp(t, `one owner: alpha: two managers owned (lock backup|leadership scheduler) for `+long+`, from `, out.String())
	}
}

// A standby may lose its lease while it starts, and our adapter for Vitess must then campaign again. Otherwise the old leader would have no
// rival, and would pass scenarios that it should fail.
func TestVitessCampaignsAgainAfterAnError(t *testing.T) {
	failed := run(t, "try", "trial startup; LoseLeaseBeforeWrite(alpha, 1, CompareAndPut)", "--manager", "vitess-election")
	require.Equal(t, map[string][]string{"schedule": nil}, failed)
}
