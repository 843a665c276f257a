package cli

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness/cli/internal/config"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/internal/redact"
	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/workspace"
)

// The functions in this file print what a command is about to test, unless the command line makes that obvious. Without these lines, a user
// could mistake a Go manager's pass for a pass of their own program, or run commands from someone else's file without noticing.

// announceFallback prints which Go managers are tested, and why, if the user has chosen neither a program nor a manager. It returns an
// error instead if those managers cannot be what the user means.
func (f *clientFlags) announceFallback(cmd *cobra.Command, c Catalogue, clients ...runner.Client) error {
	if clients[0].Program != nil || cmd.Flags().Changed("manager") {
		return nil
	}
	if err := c.refuseInstalledCommand(); err != nil {
		return err
	}

	why := ""
	if isBuiltInCommand() {
		why = "for your own program, use --exec, --file or " + config.DefaultFile
	}
	switch {
	case f.file != "":
		why = f.file + " has no key exec"
	case cmd.Flags().Changed("file"):
		why = "--file is empty"
	case hasDefaultFile():
		why = "add --file " + defaultFile() + " to test your program"
	default:
		if nearby := config.NearbyFile(); nearby != "" {
			why = "this folder has no " + config.DefaultFile + "; did you mean --file " + shell.Quote(nearby) + "?"
		}
	}
	what := "the Go manager " + clients[0].Name
	if clients[0].Name == "" || len(clients) > 1 {
		what = strings.TrimSpace("the Go managers " + strings.Join(clientNames(clients), ", "))
	}
	if why != "" {
		what += " (" + why + ")"
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "testing", what)
	return nil
}

// refuseInstalledCommand returns an error if the stock command runs in the folder of init. The user wants to test the adapter in that
// folder, which is not part of this binary, and would take the pass of a built-in client for a pass of the adapter.
func (c Catalogue) refuseInstalledCommand() error {
	if !isBuiltInCommand() || !(workspace.Folder{Dir: "."}).IsFromInit() {
		return nil
	}
	return fmt.Errorf("this installed command has only the built-in clients, which --manager selects. "+
		"To test your code in this folder, run:\n  go run . %s", redact.HideArgs(c.args))
}

// announceIgnoredFile prints why a command does not read the folder's stormwatch.yaml, if there is one.
func announceIgnoredFile(cmd *cobra.Command, why string) {
	if hasDefaultFile() {
		fmt.Fprintf(cmd.ErrOrStderr(), "ignoring %s: %s\n", defaultFile(), why)
	}
}

// announceProject prints the defaults that a kubebuilder project gets. p may be nil.
func announceProject(out io.Writer, p *config.Program) {
	if p == nil || !p.IsKubebuilder() {
		return
	}

	if _, flags := p.WithProjectDefaults(); len(flags) > 0 {
		fmt.Fprintf(out, "using %s, since this is a kubebuilder project\n", shell.Line(flags...))
	}
	fmt.Fprintln(out, "webhooks are not tested")
}

// announceSaved prints which client will run because a saved file names it. source describes that file: a schedule or soak.json.
func announceSaved(out io.Writer, source string, client runner.Client) {
	switch {
	case client.Program == nil:
		fmt.Fprintf(out, "testing the Go manager %s, which %s names\n", client.Name, source)
	// A program from a YAML file runs only if the user passes --file, so it needs no announcement.
	case !client.HasFile():
		fmt.Fprintf(out, "%s will run: %s\n", source, client)
	}
}

// announceCommands prints the commands in a program's YAML file, with secrets hidden.
func announceCommands(out io.Writer, p *config.Program) {
	fmt.Fprintf(out, "%s will run:\n", p.File)
	secrets := p.Subprocess().Secrets()
	for _, setting := range append(p.Commands(), [][2]string{
		{"kube-apiserver", p.APIServer},
		{"with the variables", strings.Join(slices.Sorted(maps.Keys(p.Env)), ", ")},
		{"with the files", strings.Join(slices.Sorted(maps.Keys(p.Files)), ", ")},
	}...) {
		if text := secrets.Hide(redact.Hide(setting[1])); text != "" {
			fmt.Fprintf(out, "  %s: %s\n", setting[0], strings.ReplaceAll(text, "\n", "\n    "))
		}
	}
}
