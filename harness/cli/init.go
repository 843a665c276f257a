package cli

import (
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/internal/workspace"
)

func newInit() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Set up the scenarios for the code of your Go module",
		Long: "Run this beside your service's go.mod. It creates the folder stormwatch, with a Go test and a command that run your " +
			"code through the scenarios. You fill in one function. Nothing outside that folder changes.\n\n" +
			"That function depends on the kind of your code. Without --kind, init guesses the kind from your service's calls. With " +
			"--kind, it also replaces an adapter that you have not edited yet.\n\n" +
			"Run it again in each new clone, and after you change a replace line or your go.work. It then renews only the link to " +
			"Stormwatch's source and the folder's go.work, where it keeps the lines that you have added.\n\n" +
			"More: docs/reference/init.md",
		Example: "  init\n  init --kind election\n  init --clone ../stormwatch",
		Args:    cobra.NoArgs,
	}
	clone := cmd.Flags().String("clone", "", cloneUsage)
	kind := cmd.Flags().String("kind", "", "the `name` of your kind of code: "+strings.Join(workspace.Kinds(), ", "))
	cmd.RunE = func(c *cobra.Command, _ []string) error {
		dir, err := os.Getwd()
		if err != nil {
			return err
		}
		return workspace.Init(c.Context(), dir, *clone, workspace.Kind(*kind), c.OutOrStdout())
	}
	return cmd
}
