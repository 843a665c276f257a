package cli

import (
	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// This file sets up shell completion.

// describeCompletion replaces the help texts of cobra's built-in completion command, because cobra's own texts cannot be wrapped.
func describeCompletion(cmd *cobra.Command) {
	const hint = " Add the example to your shell's startup file. bash needs the package bash-completion, and zsh needs compinit."
	cmd.Use, cmd.Short, cmd.DisableFlagsInUseLine = "completion SHELL", "Print the script that completes commands in a shell", true
	cmd.Long = cmd.Short + "." + hint
	cmd.Example = "  source <(" + cmd.CommandPath() + " bash)"
	for _, shell := range cmd.Commands() {
		shell.Short = "Print the completion script for " + shell.Name()
		shell.Long = shell.Short + "." + hint
		switch call := shell.CommandPath(); shell.Name() {
		case "fish":
			shell.Example = "  " + call + " | source"
		case "powershell":
			shell.Example = "  " + call + " | Out-String | Invoke-Expression"
		default:
			shell.Example = "  source <(" + call + ")"
		}
	}
}

// completeWith returns a function that completes a fixed list of names, each with an optional description.
func completeWith(list ...cobra.Completion) cobra.CompletionFunc {
	return cobra.FixedCompletions(list, cobra.ShellCompDirectiveNoFileComp)
}

// addFlagCompletions registers completions for the values of a command's common flags.
func addFlagCompletions(c Catalogue, cmd *cobra.Command) {
	managers := mapSlice(c.Candidates, func(m harness.Candidate) cobra.Completion { return cobra.CompletionWithDesc(m.Name, m.Summary) })
	for name, list := range map[string][]cobra.Completion{
		"manager": managers, "managers": managers, "scenario": c.scenarioCompletions(), "transcript": {transcriptPlain, transcriptFull},
		"workload": mapSlice(c.workloads(), func(w *harness.Workload) cobra.Completion {
			return cobra.CompletionWithDesc(w.Name, w.Summary)
		}),
		"fault": mapSlice(fault.All(), func(d fault.Description) cobra.Completion { return cobra.CompletionWithDesc(d.Name, d.About) }),
	} {
		if cmd.Flags().Lookup(name) != nil {
			// Registration fails only if the flag is missing or already has a completion, and neither is the case here.
			_ = cmd.RegisterFlagCompletionFunc(name, completeWith(list...))
		}
	}
}

func (c Catalogue) scenarioCompletions() []cobra.Completion {
	return mapSlice(c.Scenarios, func(s harness.Scenario) cobra.Completion { return cobra.CompletionWithDesc(s.Name, s.Summary) })
}
