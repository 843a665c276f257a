//go:build unix

package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestJobRejectsWhatIsForServices(t *testing.T) {
	for name, args := range map[string][]string{
		"soak":         {"soak"},
		"bench":        {"bench"},
		"lab":          {"lab"},
		"shrink":       {"shrink", "HangDisk(alpha/leader) for 30s"},
		"--probe":      {"run", "--probe", "true"},
		"--write":      {"run", "--write", "/a={id}"},
		"--restart":    {"run", "--restart"},
		"--kubernetes": {"run", "--kubernetes"},
	} {
		r := call(t.Context(), append(args, "--job", "--exec", "true {alpha}")...)
		require.Equal(t, exitUsage, r.code, name)
		require.Contains(t, r.stderr, name+" is for a program that keeps running")
	}
}

func TestEarlySuccessSuggestsAJob(t *testing.T) {
	testutil.Long(t)
	t.Parallel()

	r := call(t.Context(), "try", "cluster alpha 1; until 1s", "--exec", "true {alpha}")
	require.Equal(t, exitUsage, r.code, r.stderr)
	require.Contains(t, r.stdout, "add --job")
}

func TestKnownLinesTellAJobsFailuresApart(t *testing.T) {
	accepts := func(lines string, v record.Verdict) bool {
		v.Outcome = record.Failed
		return parseKnown(t, lines)(resultOf("request-faults", v))
	}
	hang := record.Verdict{Check: "no crash", Finding: "hang"}
	require.True(t, accepts("no crash", hang))

	const lines = "hang\nsecond run\n"
	require.True(t, accepts(lines, hang))
	require.False(t, accepts(lines, record.Verdict{Check: "no crash", Finding: "missed-limit"}))
	require.False(t, accepts("missed-limit", hang))
	for check, want := range map[string]bool{"second run": true, "recovery": false, "end state": false, "no crash": false} {
		require.Equal(t, want, accepts(lines, record.Verdict{Check: check}), check)
	}
}
