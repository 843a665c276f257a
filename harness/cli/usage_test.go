package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestEveryCommandHasExample(t *testing.T) {
	for _, name := range groupNames(commandGroups) {
		help := call(t.Context(), name, "--help")
		require.Equal(t, exitPassed, help.code)
		_, examples, found := strings.Cut(help.stdout, "\nExamples:\n")
		if name != "help" {
			require.True(t, found, "%s has no example", name)
			require.Contains(t, strings.SplitN(examples, "\n\n", 2)[0], name)
		}
	}
}

func TestHelpExamplesIncludeProgramName(t *testing.T) {
	t.Setenv("COLUMNS", "")
	help := call(t.Context(), "try", "--help")
	require.Contains(t, help.stdout, "\n  cli.test try 'HangDisk(alpha/leader) for 30s'\n")
	require.Equal(t, "  go run . overlay x\n  mine list\n  mine fault 'Kill(alpha/m1)'",
		withProgram("mine", []string{"list", "fault"}, "  go run . overlay x\n  list\n  fault 'Kill(alpha/m1)'"))
}

func TestShellCompletesNames(t *testing.T) {
	offered := func(words ...string) string {
		return call(t.Context(), append([]string{"__complete"}, words...)...).stdout
	}
	require.Contains(t, offered("run", "hung"), "hung-leader\t")
	require.Contains(t, offered("explain", ""), "hung-leader\t")
	require.Contains(t, offered("run", "--manager", ""), "polling\t")
	require.Contains(t, offered("lab", "--workload", ""), "counters\t")
	require.Contains(t, offered("run", "--engine", ""), "virtual\nembedded\nprocess\nall\n")
	require.NotContains(t, offered("shrink", "--engine", ""), "all\n")
	require.Contains(t, offered("bench", "--fault", "Hang"), "HangDisk\t")
}

func TestListWritesJSON(t *testing.T) {
	for _, words := range [][]string{{"list"}, {"list", "--managers"}, {"list", "--faults"}, {"list", "--workloads"}} {
		got := call(t.Context(), append(words, "--json", "-")...)
		require.Equal(t, exitPassed, got.code, got.stderr)
		for line := range strings.Lines(got.stdout) {
			var entry struct{ Name string }
			require.NoError(t, json.Unmarshal([]byte(line), &entry), line)
			require.NotEmpty(t, entry.Name)
		}
		require.Empty(t, got.stderr)
	}
}

// KillManager cannot be applied to a Go manager, so the run is not judged. If another fault makes the same run fail, the
// failure still counts.
func TestImpossibleFaultLeavesRunUnjudged(t *testing.T) {
	testutil.SkipIfShort(t)
	const steps = "KillManager(1); 1s for 20s HangDisk(alpha/leader)"
	got := call(t.Context(), "try", steps, "--brief")
	require.Contains(t, got.stdout,
		"a step was left out: KillManager(1): this fault needs a program that Stormwatch started as a separate process")
	require.Equal(t, exitNotJudged, got.code, got.stdout)
	got = call(t.Context(), "try", steps, "--brief", "--manager", "watching")
	require.Equal(t, exitFailed, got.code, got.stdout)
	require.Contains(t, got.stdout, "FAILED: freshness")
}

func TestTryNamesDefaultManager(t *testing.T) {
	testutil.SkipIfShort(t)
	const judged = "tested the default manager, polling; use --manager or --exec to choose another\n"
	require.Contains(t, call(t.Context(), "try", "1s Kill(alpha/m1)", "--brief").stdout, judged)
	require.NotContains(t, call(t.Context(), "try", "1s Kill(alpha/m1)", "--brief", "--manager", "polling").stdout, judged)
	require.NotContains(t, call(t.Context(), "try", "manager polling; 1s Kill(alpha/m1)", "--brief").stdout, judged)
}

func TestScheduleWithoutPossibleStepIsNotJudged(t *testing.T) {
	got := call(t.Context(), "try", "cluster alpha 1; HangDisk(alpha/follower) for 1s", "--brief")
	require.Equal(t, exitNotJudged, got.code, got.stderr)
	require.Contains(t, got.stdout,
		`not judged: no step of the schedule was possible: HangDisk(alpha/follower): cluster alpha has no running follower`)
}

// pflag prints the backquoted word of a flag's usage text as the placeholder for the flag's value. That word must be a noun that describes
// the value.
func TestPlaceholdersNameTheValue(t *testing.T) {
	nouns := strings.Fields("URL URLs address check command directory duration engine fault file heading interval key kinds limit lock " +
		"name names number object part path percentage port prefix regexp range revision variable version")
	for _, c := range catalogue().command("mine").Commands() {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if placeholder, _ := pflag.UnquoteUsage(f); f.NoOptDefVal == "" {
				require.Contains(t, nouns, placeholder, "%s --%s", c.Name(), f.Name)
			}
		})
	}
}

func TestFailpointServerIsRefused(t *testing.T) {
	t.Setenv("GO_FAILPOINTS_HTTP", "127.0.0.1:0")
	c := call(t.Context(), "run", "hung-leader")
	require.Equal(t, exitUsage, c.code)
	require.Contains(t, c.stderr, "GO_FAILPOINTS_HTTP cannot reach a run")
}

func TestStaleLeaderLeadsToItsPage(t *testing.T) {
	for _, command := range []string{"run", "explain"} {
		c := call(t.Context(), command, "stale-leader")
		require.Contains(t, c.stdout+c.stderr, "docs/stale-leader.md")
	}
}
