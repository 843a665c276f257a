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

// readFile reads the YAML file that --file names, or else the current folder's stormwatch.yaml, and prints which file is used. It applies
// the file's settings, such as within, to the flags that the user has not given. It returns nil if no file applies.
func (f *clientFlags) readFile(cmd *cobra.Command) (*config.File, error) {
	flags, out := cmd.Flags(), cmd.ErrOrStderr()
	var found []string
	if !flags.Changed("file") {
		found = config.FilesIn(".")
	}
	if len(found) > 0 {
		// Users run replay and soak --resume in folders that they got from other people. The file contains commands, so it must not be used
		// without an explicit --file.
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

// fileClient returns the program that a YAML file describes. Flags on the command line override the file's settings.
func (f *clientFlags) fileClient(cmd *cobra.Command, file *config.File) (runner.Client, error) {
	given := cmd.Flags().Changed
	p, err := file.Program.Override(f.program, given)
	return runner.Client{Program: &p, Implied: runner.Implied{
		File: filepath.Clean(p.File) == defaultFile(), Within: !given("within"), Workload: !given("workload"),
	}}, err
}
