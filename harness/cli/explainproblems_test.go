package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/diagnosis"
)

// explainWith returns what explain prints in a catalogue whose scenarios have the given names, and need no run.
func explainWith(t *testing.T, scenarios []string, args ...string) string {
	t.Helper()
	c := catalogue()
	c.Scenarios = mapSlice(scenarios, func(name string) harness.Scenario {
		return harness.Scenario{Name: name, Summary: "It is paused.", Clusters: []harness.Spec{{Name: "alpha", Members: 3}}, Programs: true}
	})
	var out, errs strings.Builder
	require.Equal(t, exitPassed, Execute(t.Context(), c, append([]string{"explain"}, args...), &out, &errs), errs.String())
	return out.String()
}

func TestExplainPrintsEachProblemOnce(t *testing.T) {
	text := explainWith(t, nil, "no-keepalive", "ttl-unit", "no-keepalive")
	require.Regexp(t, `(?s)^# no-keepalive: .*\nFix: .*DialKeepAliveTime.*\n\n# ttl-unit: .*\nFix: `, text)
	require.Equal(t, 2, strings.Count(text, "\nFix: "))
}

func TestExplainMixesProblemsAndScenarios(t *testing.T) {
	scenarios := []string{"paused", "other"}
	require.Equal(t, explainWith(t, scenarios, "ttl-unit")+explainWith(t, scenarios, "paused"),
		explainWith(t, scenarios, "paused", "ttl-unit"))
}

func TestScenarioMayShareAProblemsName(t *testing.T) {
	scenarios := []string{"watch-leak"}
	require.Regexp(t, `(?s)^# watch-leak: .*\n# watch-leak\n\nIt is paused\.`, explainWith(t, scenarios, "watch-leak"))
	dir := t.TempDir()
	require.Empty(t, explainWith(t, scenarios, "watch-leak", "--dir", dir))
	require.FileExists(t, filepath.Join(dir, "watch-leak.md"))
}

func TestExplainProblemUsageErrors(t *testing.T) {
	for args, want := range map[string]string{
		"stale-wach":                     `no problem or scenario is called "stale-wach"; the nearest: stale-watch`,
		"stale-watch clam":               "the nearest: calm",
		"calm stale-watch --json -":      "--json and --dir apply only to scenarios, and stale-watch is a problem",
		"stale-watch --dir pages":        "--json and --dir apply only to scenarios",
		"stale-watch --managers polling": "--managers applies only to scenarios",
		"stale-watch --results x":        "--results needs --dir",
		"stale-watch --all":              "--all cannot be combined",
		"stale-watch calm --managers x":  `no manager is called "x"`,
	} {
		c := call(t.Context(), strings.Fields("explain "+args)...)
		require.Equal(t, exitUsage, c.code, args)
		require.Contains(t, c.stderr, want)
		require.Empty(t, c.stdout, args)
	}
}

func TestProblemsAreListedAndCompleted(t *testing.T) {
	listed, completed := call(t.Context(), "list", "--problems"), call(t.Context(), "__complete", "explain", "")
	for _, d := range diagnosis.All() {
		require.Regexp(t, "(?m)^"+d.Name+"  +"+d.Summary+"$", listed.stdout)
		require.Contains(t, completed.stdout, d.Name+"\t"+d.Summary+"\n")
	}
}
