package cli

import (
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness/cli/internal/config"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
)

// addFile defines --file.
func (f *clientFlags) addFile(cmd *cobra.Command) {
	usage := "a YAML `file` that describes the program; its keys are named like the flags, which override them"
	switch cmd.Name() {
	case "replay":
		usage += " (default: none)"
	case "soak":
		usage += " (default: " + config.DefaultFile + ", unless --resume continues a soak)"
	default:
		usage += " (default: " + config.DefaultFile + ")"
	}
	cmd.Flags().StringVar(&f.file, "file", "", usage)
}

// defaultFile returns the name of the current folder's stormwatch.yaml or stormwatch.yml, or "" if it has neither.
func defaultFile() string {
	if found := config.FilesIn("."); len(found) > 0 {
		return found[0]
	}
	return ""
}

func hasDefaultFile() bool { return defaultFile() != "" }

// readFile reads the file that applies to the command, if any, says so, and sets the flags of the test from it.
func (f *clientFlags) readFile(cmd *cobra.Command) (*config.File, error) {
	flags, out := cmd.Flags(), cmd.ErrOrStderr()
	var found []string
	if !flags.Changed("file") {
		found = config.FilesIn(".")
	}
	if len(found) > 0 {
		// These commands are run in folders from other people, and the file holds a command.
		if cmd.Name() == "replay" || isResume(cmd) && (flags.Changed("exec") || flags.Changed("manager") || !f.beginsSoak(cmd)) {
			fmt.Fprintf(out, "ignoring %s: replay and soak --resume use it only with --file %[1]s\n", found[0])
			return nil, nil
		}
		f.file = found[0]
	}
	if f.file == "" {
		return nil, nil
	}
	file, err := config.Read(f.file)
	if err != nil {
		return nil, err
	}
	f.knownFile = file.Known()
	if flags.Changed("manager") && file.HasProgram() {
		fmt.Fprintf(out, "ignoring %s: --manager selects a Go manager\n", f.file)
		return nil, nil
	}
	fmt.Fprintf(out, "using %s\n", f.file)
	if len(found) > 1 {
		fmt.Fprintf(out, "warning: ignoring %s, since %s exists too; remove one, or choose with --file\n", found[1], found[0])
	}
	for _, warning := range file.Warnings {
		fmt.Fprintln(out, "warning:", warning)
	}
	for _, key := range file.UnusedKeys(flags) {
		fmt.Fprintf(out, "ignoring %s in %s: %s does not use it\n", key, f.file, cmd.Name())
	}
	return file, file.SetFlags(flags)
}

// fileClient returns the program of a file, with the flags applied.
func (f *clientFlags) fileClient(cmd *cobra.Command, file *config.File) (runner.Client, error) {
	given := cmd.Flags().Changed
	p, err := file.Program.Override(f.program, given)
	return runner.Client{Program: &p, Implied: runner.Implied{
		File: filepath.Clean(p.File) == defaultFile(), Within: !given("within"), Workload: !given("workload"),
	}}, err
}
