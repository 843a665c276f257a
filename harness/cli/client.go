package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/config"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
)

// clientFlags are the flags that choose the client under test: --manager, --file, and those that describe a program.
type clientFlags struct {
	manager      string
	managers     []string // the names in --manager, if the command takes a list; manager is then the first of them
	file         string
	program      config.Program
	programFlags []string // the names of the program's flags
	knownFile    string   // the file named by the YAML key "known", even if this command ignores that key
	// optional is set for commands that do not need exactly one client. A lab can run without a client, and bench can measure several.
	optional bool
}

// add defines the flags of a command that tests one client.
func (f *clientFlags) add(cmd *cobra.Command, c Catalogue) {
	defaultName := c.defaultNames()[0]
	cmd.Flags().StringVar(&f.manager, "manager", defaultName,
		"test the Go manager with this `name`, see list --managers (default: "+defaultName+", if there is no program)")
	f.addProgram(cmd)
}

// addList defines the flags of a command that can test several Go managers; see [testbedFlags.chooseClients].
func (f *clientFlags) addList(cmd *cobra.Command, c Catalogue) {
	defaults := c.defaultNames()
	f.manager = defaults[0]
	usage := "the `names` of the Go managers to test, see list --managers (default: " + strings.Join(defaults, ", ") +
		", if there is no program)"
	cmd.Flags().Func("manager", usage, func(list string) error {
		names := []string{list}
		if !slices.Contains(c.candidateNames(), list) { // a name may contain a comma
			names = strings.Split(list, ",")
		}
		f.managers = append(f.managers, names...)
		f.manager = f.managers[0]
		return nil
	})
	f.addProgram(cmd)
}

// addProgram defines the program's flags on a command that has --manager.
func (f *clientFlags) addProgram(cmd *cobra.Command) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.program.AddFlags(flags)
	flags.VisitAll(func(flag *pflag.Flag) { f.programFlags = append(f.programFlags, flag.Name) })
	cmd.Flags().AddFlagSet(flags)
	f.addFile(cmd)
	cmd.MarkFlagsMutuallyExclusive("manager", "exec")
}

// jobCommands are the commands that can test a job (--job), which is a program that does its work and exits.
var jobCommands = []string{"run", "try", "replay"}

// resolve returns the client that the flags and the YAML file select. The client is a program if either of them describes one, and
// otherwise a Go manager. Each command calls resolve once, before it uses --within, --known or --workload, because the file may set those
// flags.
func (f *clientFlags) resolve(cmd *cobra.Command) (runner.Client, error) {
	client, err := f.client(cmd)
	if err != nil {
		return client, err
	}

	if client.IsJob() && !slices.Contains(jobCommands, cmd.Name()) {
		return client, fmt.Errorf("%s is for a program that keeps running; test a job with run, and repeat a trial with try", cmd.Name())
	}

	announceProject(cmd.ErrOrStderr(), client.Program)
	return client, nil
}

func (f *clientFlags) client(cmd *cobra.Command) (runner.Client, error) {
	// An empty --probe usually comes from an unset variable, so it must not silently turn the probe off.
	if cmd.Flags().Changed("probe") && f.program.Probe == "" {
		return runner.Client{}, errors.New("--probe: want a command that exits with status 0 if the program answers")
	}

	file, err := f.readFile(cmd)
	switch byFlags := f.hasProgramFlags(cmd); {
	case err != nil:
		return runner.Client{}, err
	case file != nil && (byFlags || file.HasProgram()):
		return f.fileClient(cmd, file)
	case byFlags:
		return runner.Client{Program: &f.program}, nil
	}
	return runner.ParseClient(f.manager)
}

// hasProgramFlags reports whether the command line has a flag that describes a program.
func (f *clientFlags) hasProgramFlags(cmd *cobra.Command) bool {
	return slices.ContainsFunc(f.programFlags, cmd.Flags().Changed)
}

// candidateFor returns the candidate for a client. The first call for a program loads its keys.
func (c Catalogue) candidateFor(client runner.Client) (harness.Candidate, error) {
	if client.Program != nil {
		return c.programCandidate(client.Program)
	}
	return c.candidate(client.Name)
}

// managerLine returns the client as it is written on the "manager" line of a saved schedule, or "" if that text would span several lines.
func managerLine(client runner.Client) string {
	if text := client.String(); !strings.Contains(text, "\n") {
		return text
	}
	return ""
}
