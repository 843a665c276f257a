package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// warnAboutProgram prints a warning for each setting of a program that is valid, but probably a mistake, such as the placeholder {alpah}.
// clusters lists cluster names that are valid in addition to the default ones.
func warnAboutProgram(cmd *cobra.Command, client runner.Client, clusters ...string) {
	p := client.Program
	if p == nil {
		return
	}
	warn := func(format string, args ...any) { fmt.Fprintf(cmd.ErrOrStderr(), "warning: "+format+"\n", args...) }

	if warning := p.Subprocess().WithClusters(clusters...).Warning(); warning != "" {
		warn("%s", warning)
	}
	if p.File == "" && strings.Contains(strings.Join(p.Write, " "), redact.Hidden) {
		warn("--write contains %s, which is written as it is; if it hides a secret in a command that you pasted, type that again",
			redact.Hidden)
	}

	workload, _ := cmd.Flags().GetString("workload") // empty if the command has no such flag
	if len(p.Write) > 0 && workload != "" && workload != cluster.OwnWorkload {
		warn("the keys of --write are not written, because --workload selects the workload %q; leave out one of the two", workload)
	}
}

// clustersOf returns the names of the clusters in the runs' scenarios.
func (c Catalogue) clustersOf(runs []run) (names []string) {
	for _, r := range runs {
		for _, spec := range c.scenarioOf(r.Scenario).Clusters {
			names = append(names, spec.Name)
		}
	}
	return names
}
