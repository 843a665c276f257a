package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/config"
)

func TestDefaultScenariosFollowTheNamedCredentials(t *testing.T) {
	c := catalogue()
	c.Scenarios = []harness.Scenario{
		{Name: "plain", Clusters: []harness.Spec{{Name: "alpha"}}},
		{Name: "auth", Clusters: []harness.Spec{{Name: "alpha", Auth: true}}},
		{Name: "tls", Clusters: []harness.Spec{{Name: "alpha", TLS: true}}},
	}
	c.ForPrograms = []string{"plain", "auth", "tls"}
	for line, want := range map[string][]string{
		"x":         {"plain"},
		"x {alpha}": {"plain"},
		"x {alpha} --user {alpha.user}:{alpha.password}": {"plain", "auth"},
		"x {alpha} {alpha.cert} {alpha.key}":             {"plain", "tls"},
		"x {alpha} {beta} {beta.password}":               {"plain"},
	} {
		names, err := c.defaultScenarios(&config.Program{Exec: harness.Exec{Command: line}}, "")
		require.NoError(t, err)
		require.Equal(t, want, names, line)
	}
}

func TestUnfillablePlaceholderIsAUsageError(t *testing.T) {
	r := call(t.Context(), "run", "--exec", "x {alpha} --password {beta.password}")
	require.Equal(t, exitUsage, r.code)
	require.Contains(t, r.stderr, "{beta.password} needs the cluster's endpoints")
}

func TestKubeconfigShellVariableNeedsNoKubernetes(t *testing.T) {
	require.NoError(t, config.Program{Exec: harness.Exec{Command: "x ${kubeconfig} {alpha}"}}.Validate())
	require.ErrorContains(t, config.Program{Exec: harness.Exec{Command: "x ${kubeconfig} {kubeconfig}"}}.Validate(), "needs --kubernetes")
}
