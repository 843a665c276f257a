package cli

import (
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli/internal/config"
	"github.com/stormwatch/stormwatch/harness/cli/internal/terminal"
)

// withSubcommands returns cmd and all its subcommands, at any depth.
func withSubcommands(cmd *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{cmd}
	for _, sub := range cmd.Commands() {
		all = append(all, withSubcommands(sub)...)
	}
	return all
}

// helpAt returns the help of a command in a terminal of some width.
func helpAt(t *testing.T, columns int, command ...string) string {
	t.Helper()
	t.Setenv("COLUMNS", strconv.Itoa(columns))
	var out, errs strings.Builder
	root := catalogue().command("stormwatch")
	root.SetArgs(append(command, "--help"))
	root.SetOut(&out)
	root.SetErr(&errs)
	require.NoError(t, root.Execute())
	require.Empty(t, errs.String())
	return out.String()
}

// refersToRun reports whether the help of cmd omits a flag, and points to the help of the command run instead. That happens only for the
// flags that describe a program.
func refersToRun(cmd *cobra.Command, flag string) bool {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	new(config.Program).AddFlags(flags)
	return flags.Lookup(flag) != nil && slices.ContainsFunc(flagGroupsOf(cmd), func(g terminal.FlagGroup) bool { return g.Note != "" })
}

func groupNames(groups []terminal.FlagGroup) (all []string) {
	for _, g := range groups {
		all = append(all, strings.Fields(g.Names)...)
	}
	return all
}

func TestEveryCommandHasOneGroup(t *testing.T) {
	commands := mapSlice(catalogue().command("mine").Commands(), (*cobra.Command).Name)
	require.ElementsMatch(t, commands, groupNames(commandGroups), "update commandGroups")
	require.Subset(t, commands, slices.Collect(maps.Keys(flagGroups)))
}

func TestEveryFlagHasOneGroup(t *testing.T) {
	var all []string
	for _, cmd := range withSubcommands(catalogue().command("mine")) {
		var want, got []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if !refersToRun(cmd, f.Name) {
				want = append(want, f.Name)
			}
		})
		for _, g := range flagGroupsOf(cmd) {
			got = append(got, mapSlice(g.Flags(cmd), func(f *pflag.Flag) string { return f.Name })...)
		}
		require.ElementsMatch(t, want, got, "update the flagGroups of %s", cmd.CommandPath())
		all = append(all, want...)
	}
	for command, groups := range flagGroups {
		require.Subset(t, all, groupNames(groups), "the flagGroups of %s name a flag that no command has", command)
	}
}

func TestHelpFitsTheTerminal(t *testing.T) {
	for _, cmd := range withSubcommands(catalogue().command("mine")) {
		for _, columns := range []int{60, 80, 100} {
			for line := range strings.SplitSeq(helpAt(t, columns, strings.Fields(cmd.CommandPath())[1:]...), "\n") {
				require.LessOrEqual(t, len(line), columns, "%s: %s", cmd.CommandPath(), line)
			}
		}
	}
	require.Less(t, strings.Count(helpAt(t, 100, "run"), "\n"), strings.Count(helpAt(t, 80, "run"), "\n"))
}

func TestRootHelpOpensLikeTheReadme(t *testing.T) {
	const rows = 24
	root := helpAt(t, 80)
	require.Less(t, strings.Count(root, "\n"), rows, "the prompt needs a line too")

	readme, err := os.ReadFile("../../README.md")
	require.NoError(t, err)
	firstSentence, _, _ := strings.Cut(root, "\n")
	require.Contains(t, string(readme), "# Stormwatch\n\n"+firstSentence+" ")

	require.Regexp(t, `Examples:\n  stormwatch run .*\n  stormwatch lab .*\n  stormwatch bench .*\n  stormwatch soak .*\n\n`, root)
	require.Regexp(t, `:\n  run  .*\n  lab  .*\n  bench  .*\n  soak  .*\n\n(?s:.*)Go tests(?s:.*)--exec`, root)
}

func TestProgramFlagsFollowTheCore(t *testing.T) {
	for _, command := range []string{"run", "try", "soak", "bench"} {
		core, _, ok := strings.Cut(helpAt(t, 80, command), "\nYour program:\n")
		require.True(t, ok, command)
		require.Regexp(t, `(?s)\n  --manager .*\n  --engine .*\n  --within `, core, command)
		require.NotContains(t, core, "\n  --kubernetes ", command)
	}
}

func TestControllerExampleWarnsOfFixedPorts(t *testing.T) {
	require.Regexp(t, `run --kubernetes .*no fixed port`, helpAt(t, 80, "run"))
}

func TestHelpStatesDefaultsForPrograms(t *testing.T) {
	for _, command := range []string{"run", "try", "replay", "shrink", "soak", "bench"} {
		text := strings.Join(strings.Fields(helpAt(t, 80, command)), " ")
		require.Contains(t, text, "(default: embedded for a program, else virtual)", command)
		require.NotContains(t, text, "(default: virtual)", command)
		require.Contains(t, text, ", if there is no program)", command)
	}
	require.Contains(t, helpAt(t, 100, "lab"), "the names of the clusters (default: alpha,beta)\n")
}

func TestOnlyRunListsProgramFlags(t *testing.T) {
	require.Contains(t, helpAt(t, 80, "run"), "\n  --ready-within ")
	for _, command := range []string{"try", "replay", "shrink", "soak", "bench", "lab"} {
		text := helpAt(t, 80, command)
		require.NotContains(t, text, "--ready-within", command)
		require.Regexp(t, `\nYour program:\n  .*stormwatch\.yaml.*\n  --file `, text, command)
	}
}

func TestHiddenNamesStillComplete(t *testing.T) {
	for _, line := range []string{"overlay", "matrix", "run --brief"} {
		words := strings.Fields(line)
		command, name := words[:len(words)-1], words[len(words)-1]
		require.NotContains(t, helpAt(t, 80, slices.Clone(command)...), name)
		offered := call(t.Context(), slices.Concat([]string{"__complete"}, command, []string{name[:len(name)-1]})...)
		require.Contains(t, offered.stdout, name+"\t")
	}
	require.Contains(t, helpAt(t, 80, "overlay"), "\n  stormwatch overlay DIR")
}

// Users can build the command with their own managers and scenarios, so the help must not call any of them "built-in".
func TestHelpCallsNothingBuiltIn(t *testing.T) {
	require.NotRegexp(t, `(?i)built-in`, call(t.Context(), "--help").stdout)
	for _, cmd := range catalogue().command("stormwatch").Commands() {
		require.NotRegexp(t, `(?i)built-in`, call(t.Context(), cmd.Name(), "--help").stdout)
	}
}
