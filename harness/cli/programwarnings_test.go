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
		{"a blank probe gets a warning", "warning: --probe is blank", []string{"--probe= "}},
		{"keys that another workload replaces get a warning", "warning: the keys of --write", []string{write, "--workload=counters"}},
		{"the mark of a secret in a value gets a warning", "warning: --write contains ***", []string{write + " ***"}},
		{"the mark of a secret in a lock is refused", "type it again", []string{"--owns=auth=***"}},
		{"keys beside their own workload get no warning", "", []string{write, "--workload=own"}},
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
