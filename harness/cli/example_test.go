package cli_test

import (
	"context"
	"os"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli"
	"github.com/stormwatch/stormwatch/scenarios"
)

// A command with its own catalogue. A main function passes the catalogue to Main instead.
func ExampleExecute() {
	catalogue := cli.Catalogue{
		Candidates: []harness.Candidate{scenarios.Reference()},
		Scenarios: []harness.Scenario{{
			Name: "calm", Summary: "Nothing goes wrong.", Clusters: []harness.Spec{{Name: "alpha", Members: 3}},
			Body: func(w *harness.World) { w.StartManager() },
		}},
	}
	cli.Execute(context.Background(), catalogue, []string{"list"}, os.Stdout, os.Stderr)
	// Output: calm  Nothing goes wrong.
}
