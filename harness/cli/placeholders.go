package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// warnPlaceholders prints a warning if a program seems to have mistyped placeholders. clusters may be named besides the usual ones.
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
		s, _ := c.scenario(r.Scenario.Name) // a schedule is not in the catalogue
		if parsed, err := schedule.Parse(r.Scenario.Schedule); r.Scenario.Schedule != "" && err == nil {
			s = parsed.Scenario(r.Scenario.Name)
		}
		for _, spec := range s.Clusters {
			names = append(names, spec.Name)
		}
	}
	return names
}
