package cli

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness/internal/config"
	"github.com/stormwatch/stormwatch/harness/internal/runner"
)

// addFile defines --file.
func (f *clientFlags) addFile(cmd *cobra.Command) {
	usage := "a YAML `file` that describes the program, see docs/stormwatch-yaml.md; flags override it"
	switch cmd.Name() {
	case "replay":
	case "soak":
		usage += " (default: " + config.DefaultFile + " in the current folder, except with --resume)"
	default:
		usage += " (default: " + config.DefaultFile + " in the current folder)"
	}
	cmd.Flags().StringVar(&f.file, "file", "", usage)
}

// hasDefaultFile reports whether the current folder has a stormwatch.yaml. A broken link counts, so that it is reported.
func hasDefaultFile() bool {
	_, err := os.Lstat(config.DefaultFile)
	return err == nil
}

// readFile reads the file that applies to the command, if any, says so, and sets the flags of the test from it.
func (f *clientFlags) readFile(cmd *cobra.Command) (*config.File, error) {
	flags, out := cmd.Flags(), cmd.ErrOrStderr()
	if !flags.Changed("file") && hasDefaultFile() {
		// These commands are run in folders from other people, and the file holds a command.
		if resume, _ := flags.GetBool("resume"); resume || cmd.Name() == "replay" {
			fmt.Fprintf(out, "ignoring %s: replay and soak --resume use it only with --file %[1]s\n", config.DefaultFile)
			return nil, nil
		}
		f.file = config.DefaultFile
	}
	if f.file == "" {
		return nil, nil
	}
	file, err := config.Read(f.file)
	if err != nil {
		return nil, err
	}
	if flags.Changed("manager") && file.HasProgram() {
		fmt.Fprintf(out, "ignoring %s: --manager selects a built-in client\n", f.file)
		return nil, nil
	}
	fmt.Fprintf(out, "using %s\n", f.file)
	return file, file.SetFlags(flags)
}

// fileClient returns the program of a file, with the flags applied.
func (f *clientFlags) fileClient(cmd *cobra.Command, file *config.File) (runner.Client, error) {
	given := cmd.Flags().Changed
	p, err := file.Program.Override(f.program, given)
	return runner.Client{Program: &p, Implied: runner.Implied{
		File: filepath.Clean(p.File) == config.DefaultFile, Within: !given("within"), Workload: !given("workload"),
	}}, err
}
