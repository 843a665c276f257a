//go:build unix

package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestErrorsCannotIssueWorkflowCommands(t *testing.T) {
	t.Setenv("GITHUB_ACTIONS", "true")
	r := call(t.Context(), "report", "missing\n::stop-commands::x ##[group]\x1b[2J")
	require.Equal(t, exitUsage, r.code)
	require.Contains(t, r.stderr, "missing\n"+`\::stop-commands::x ##\[group]\x1b[2J`)
	require.Equal(t, 1, strings.Count(r.stderr, "\n::"), "only the annotation")
	require.NotContains(t, r.stderr, "##[")
	require.NotContains(t, r.stderr, "\x1b")
}

func TestUnreadyProgramLeavesFilesWithItsEscapedLog(t *testing.T) {
	testutil.Long(t)
	in, out := t.TempDir(), t.TempDir()
	keys, script := filepath.Join(in, "keys.json"), filepath.Join(in, "dies.sh")
	require.NoError(t, os.WriteFile(keys, []byte(`{"/db": {"password": "`+secret+`-of-db"}}`), 0o600))
	require.NoError(t, os.WriteFile(script, []byte(`printf '::error::\033[31m`+secret+`-of-db\033[0m ##[group] \000\n'
		printf '%093d`+secret+`-of-db' 0
		exit 255`), 0o600))
	args := []string{"run", "calm", "--keys", keys, "--exec", "sh " + shell.Quote(script) + " {alpha}"}
	r := call(t.Context(), append(args, outputFlagsIn(out)...)...)
	require.Equal(t, exitUsage, r.code, r.stdout+r.stderr)
	require.Contains(t, r.stdout, "\n"+`\::error::*** ##\[group] \x00`+"\n")
	requireNoSecret(t, out, r)
	for _, name := range []string{"json", "record", "report", "junit"} {
		text, err := os.ReadFile(filepath.Join(out, name))
		require.NoError(t, err)
		require.Contains(t, string(text), "the program exited before it was ready: exit status 255", name)
	}
}
