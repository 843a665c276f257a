package cli

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/terminal"
)

var update = flag.Bool("update", false, "write docs/reference/commands.md, as make docs does")

const commandsIntroduction = "# Commands and flags\n\n" +
	"A flag is described at the first command that has it. Those that describe a program are also keys of\n" +
	"[stormwatch.yaml](programs.md#stormwatchyaml). `--help` after a command adds examples and the exit status, and leaves out " +
	"what is marked\n" +
	"*hidden* here. `stormwatch --version` is the same as `stormwatch version`.\n"

func TestGeneratedCommandsPageMatchesHelp(t *testing.T) {
	const file = "../../docs/reference/commands.md"
	root := Catalogue{Candidates: []harness.Candidate{{Name: "reference"}}}.command("stormwatch")
	page := commandsPage{described: map[terminal.Row]firstUse{}}
	page.WriteString(commandsIntroduction)
	for _, g := range commandGroups {
		fmt.Fprintf(&page, "\n## %s\n", g.Title)
		for _, cmd := range g.Commands(root) {
			page.addCommand(cmd)
		}
	}
	if *update {
		require.NoError(t, os.WriteFile(file, []byte(page.String()), 0o644))
	}
	saved, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, page.String(), string(saved), "run make docs to regenerate it")
	for _, cmd := range withSubcommands(root)[1:] {
		require.Contains(t, page.String(), "`"+strings.TrimPrefix(cmd.CommandPath(), "stormwatch "))
		cmd.Flags().VisitAll(func(f *pflag.Flag) { require.Contains(t, page.String(), "`"+terminal.FlagRow(f).Name+"`") })
	}
}

// commandsPage builds docs/reference/commands.md.
type commandsPage struct {
	strings.Builder
	described map[terminal.Row]firstUse // the key is a flag's name and its description without the default value
}

// firstUse holds the first command under which the page describes a flag, and the full text of that description.
type firstUse struct{ command, text string }

func (p *commandsPage) addCommand(cmd *cobra.Command) {
	fmt.Fprintf(p, "\n### `%s`\n\n%s.", cmd.Use, cmd.Short)
	if cmd.HasSubCommands() {
		uses := mapSlice(cmd.Commands(), func(sub *cobra.Command) string { return "`" + cmd.Name() + " " + sub.Use + "`" })
		fmt.Fprintf(p, " Its forms are %s.", strings.Join(uses, ", "))
		cmd = cmd.Commands()[0] // all subcommands have the same flags
	}
	var rows, earlier []string
	shared := map[string][]string{}
	share := func(command, flags string) {
		if shared[command] = append(shared[command], flags); !slices.Contains(earlier, command) {
			earlier = append(earlier, command)
		}
	}
	if refersToRun(cmd, "exec") {
		share("run", "those that describe a program")
	}
	for _, g := range flagGroupsOf(cmd) {
		for i, f := range g.Flags(cmd) {
			row := terminal.FlagRow(f)
			meaning, _, _ := strings.Cut(row.Text, " (default")
			if first, ok := p.described[terminal.Row{Name: row.Name, Text: meaning}]; ok {
				name := "`--" + f.Name + "`"
				if row.Text != first.text {
					name += row.Text[len(meaning):]
				}
				share(first.command, name)
				continue
			}
			p.described[terminal.Row{Name: row.Name, Text: meaning}] = firstUse{cmd.Name(), row.Text}
			if i == 0 && cmd.Name() == "run" { // only the table of run is long enough to need headings
				rows = append(rows, "| **"+g.Title+"** | |")
			} else if g.Title == terminal.HiddenTitle {
				row.Text = "*hidden*: " + row.Text
			}
			rows = append(rows, fmt.Sprintf("| `%s` | %s |", row.Name, strings.ReplaceAll(row.Text, "$", `\$`)))
		}
	}
	for _, command := range earlier {
		fmt.Fprintf(p, "\nFlags as for `%s`: %s.", command, strings.Join(shared[command], ", "))
	}
	if p.WriteString("\n"); len(rows) > 0 {
		fmt.Fprintf(p, "\n| flag | meaning |\n| --- | --- |\n%s\n", strings.Join(rows, "\n"))
	}
}
