package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/internal/gobuild"
)

func newOverlay() *cobra.Command {
	return &cobra.Command{
		Use:   "overlay DIR",
		Short: "Write the overlay for a replay build, in which a seed replays exactly",
		Long: "Write the files to DIR that go build -overlay needs to build this command, or your tests, so that a seed replays\n" +
			"exactly. They are generated from the sources of the installed Go. If those do not fit, the command fails and says\n" +
			"why.",
		Example: "  go run . overlay .build/overlay\n" +
			"  CGO_ENABLED=0 go build -trimpath -overlay .build/overlay/overlay.json -o .build/mine .",
		Args: oneArgument("a directory to write to, such as .build/overlay"),
		RunE: func(c *cobra.Command, args []string) error {
			path, err := gobuild.WriteOverlay(args[0])
			if err != nil {
				return err
			}
			fmt.Fprintln(c.OutOrStdout(), path)
			return nil
		},
	}
}
