package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
)

// warnPlaceholders prints a warning if a program's commands seem to have a mistyped placeholder, such as {alpah}. clusters lists cluster
// names that are valid in addition to the default ones.
func warnPlaceholders(cmd *cobra.Command, client runner.Client, clusters ...string) {
	if client.Program == nil {
		return
	}
	if warning := client.Program.Placeholders().WithClusters(clusters...).Warning(); warning != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", warning)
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
