package cli

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness/internal/runner"
	"github.com/stormwatch/stormwatch/harness/soak"
)

// isResume reports whether the command is soak --resume.
func isResume(cmd *cobra.Command) bool {
	resume, _ := cmd.Flags().GetBool("resume")
	return resume
}

// resumedParams returns the parameters of the soak that --resume continues. The client's title is part of the default directory.
func resumedParams(cmd *cobra.Command, title string) (soak.Params, error) {
	dir, _ := cmd.Flags().GetString("out")
	if dir == "" {
		var shard soak.Shard
		_ = cmd.Flags().GetText("shard", &shard) // soak has the flag
		dir = defaultSoakDir(title, shard)
	}
	return soak.ReadParams(dir)
}

// beginsSoak reports whether --resume begins a new soak, as in the first start of a job that always passes that flag.
func (f *clientFlags) beginsSoak(cmd *cobra.Command) bool {
	_, err := resumedParams(cmd, f.manager)
	return errors.Is(err, fs.ErrNotExist) && (cmd.Flags().Changed("seeds") || cmd.Flags().Changed("for"))
}

// announceSoak prints the client of a soak, and the binary of etcd, if they do not come from the command line.
func (f *clientFlags) announceSoak(cmd *cobra.Command, client runner.Client) error {
	out, given := cmd.ErrOrStderr(), cmd.Flags().Changed
	saved, err := resumedParams(cmd, client.Title())
	foundFile := client.HasFile() && !given("file")
	if !isResume(cmd) || err != nil {
		if f.announceFallback(cmd, client); isResume(cmd) && foundFile {
			announceCommands(out, client.Program)
		}
		return nil
	}
	if foundFile { // the soak is in the program's default directory
		return fmt.Errorf("the soak has begun, and its program runs only if you say so: add --file %s", f.file)
	}
	if savedClient, _ := runner.ParseClient(saved.Manager); !given("manager") && !given("exec") && !client.HasFile() {
		announceSaved(out, "soak.json", savedClient)
	}
	engines, _ := runner.ParseEngines(saved.Engine) // soak reports the error
	if len(engines) == 1 && engines[0].Binary != "" && !given("etcd-binary") {
		fmt.Fprintf(out, "soak.json will run as etcd: %s\n", engines[0].Binary)
	}
	return nil
}
