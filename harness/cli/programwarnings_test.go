package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestDoubtfulSettingsOfAProgram(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	const write = "--write=/shop/limit={id}"
	for _, c := range []struct {
		name, want string
		args       []string
	}{
		{"--write with another workload gets a warning", "warning: the keys of --write", []string{write, "--workload=counters"}},
		{"a masked secret in --write gets a warning", "warning: --write contains ***", []string{write + " ***"}},
		{"a masked secret in --owns is refused", "type it again", []string{"--owns=auth=***"}},
		{"--write with --workload=own gets no warning", "", []string{write, "--workload=own"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := call(t.Context(), append([]string{"run", "hung-leader", "--exec", "false {alpha}"}, c.args...)...)
			require.Contains(t, r.stderr, c.want)
			if c.want == "" {
				require.NotContains(t, r.stderr, "warning:")
			}
		})
	}
}

func TestBlankProbeIsUsageError(t *testing.T) {
	for _, blank := range []string{"", " "} {
		c := call(t.Context(), "run", "hung-leader", "--exec", "false {alpha}", "--probe", blank)
		require.Equal(t, exitUsage, c.code, c.stderr)
		require.Contains(t, c.stderr, "--probe: want a command")
	}
}
