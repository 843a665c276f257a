package cli

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExplainPrintsTheShippedHAProxyFile(t *testing.T) {
	shipped, err := os.ReadFile("../internal/client/haproxy/haproxy.cfg")
	require.NoError(t, err)
	text := explainWith(t, nil, "haproxy")
	require.Contains(t, text, string(shipped))
	require.Regexp(t, `(?s)^# haproxy: .*It costs:.*It does not help:`, text)
	require.Contains(t, explainWith(t, nil, "stale-watch"), "stormwatch explain haproxy")
}

func TestHAProxyUsageErrors(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	for flag, want := range map[string]string{"--restart": "brew install haproxy", "--kubernetes": "does not work with --kubernetes"} {
		var out, errs strings.Builder
		args := []string{"run", "--exec", "app {alpha}", "--haproxy", flag}
		require.Equal(t, exitUsage, Execute(t.Context(), catalogue(), args, &out, &errs))
		require.Contains(t, errs.String(), want)
	}
}
