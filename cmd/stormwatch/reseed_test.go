package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// The manager "guarded" passes the scenario leader-isolated in about two runs of three, and the seed does not determine in which. So the
// test tries seeds until Stormwatch repeats a lucky pass and one of the repeats fails.
func TestRunRepeatsALuckyPass(t *testing.T) {
	testutil.Long(t)
	type line struct {
		Seed, Runs     int
		Outcome, Again string
		Diagnoses      []string
	}
	runGuarded := func(seedFlag string, seed int) (result line, output string) {
		var stdout, stderr bytes.Buffer
		args := []string{"run", "leader-isolated", "--manager", "guarded", "--brief", "--json", "-", seedFlag, fmt.Sprint(seed)}
		cli.Execute(t.Context(), catalogue(), args, &stdout, &stderr)
		require.NoError(t, json.Unmarshal(stdout.Bytes(), &result), "want one result: %s", &stderr)
		return result, stderr.String()
	}

	once, _ := runGuarded("--seeds", 1)
	require.Zero(t, once.Runs)

	for seed := 1; seed < 200; seed += 8 {
		r, output := runGuarded("--seed", seed)
		if r.Outcome != "failed" || r.Runs == 0 {
			continue
		}

		require.Equal(t, seed+r.Runs-1, r.Seed)
		require.Regexp(t, fmt.Sprintf(`--seed %d\b`, r.Seed), r.Again)
		require.Contains(t, r.Diagnoses, "no-failover")
		require.Contains(t, output, fmt.Sprintf("(seed %d, %d runs)", r.Seed, r.Runs))
		return
	}
	t.Fatal("no repeat has failed")
}
