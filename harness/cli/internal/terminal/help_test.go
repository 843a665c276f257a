package terminal

import (
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHelpWidthFollowsColumns(t *testing.T) {
	for columns, want := range map[string]int{"": 80, "wide": 80, "0": 80, "-5": 80, "1": 40, "100": 100, "500": 120} {
		t.Setenv("COLUMNS", columns)
		require.Equal(t, want, helpWidth(io.Discard), "COLUMNS=%s", columns)
	}
}

func TestWrappedExampleKeepsItsArguments(t *testing.T) {
	const example = `printf '%s|' try 'Kill(alpha/m1) for 1s' --exec './shop --etcd {alpha}' --restart  # a note`
	script := strings.Join((&helpText{width: 40}).commandLines(example), "\n")
	require.Contains(t, script, " \\\n    --exec './shop --etcd {alpha}' \\\n")
	sh := exec.CommandContext(t.Context(), "sh", "-c", script)
	sh.Stderr = os.Stderr
	out, err := sh.Output()
	require.NoError(t, err)
	require.Equal(t, "try|Kill(alpha/m1) for 1s|--exec|./shop --etcd {alpha}|--restart|", string(out))
}
