package repotest

import (
	"flag"
	"os"
	"testing"

	"github.com/stormwatch/stormwatch/harness/cli"
	"github.com/stormwatch/stormwatch/scenarios"
)

var update = flag.Bool("update", false, "write the generated documents again")

// asCommand is the environment variable that makes the test binary act as stormwatch.
const asCommand = "STORMWATCH_TEST_AS_COMMAND"

// catalogue returns a copy of the catalogue of cmd/stormwatch, because a main package cannot be imported.
func catalogue() cli.Catalogue {
	return cli.Catalogue{
		Candidates: scenarios.Managers(), Scenarios: scenarios.All(), Workloads: scenarios.Workloads(),
		ForPrograms: scenarios.ForPrograms(), ForControllers: scenarios.ForControllers(), ForProbes: scenarios.ForProbes(),
	}
}

// Stormwatch runs each scenario in a child process of its own binary. In these tests that is the test binary, so TestMain must be able to
// act as the child.
func TestMain(m *testing.M) {
	if os.Getenv(asCommand) != "" {
		cli.Main(catalogue())
	}
	// Stormwatch prints annotations in GitHub Actions. Unset the variable so that the output is the same wherever the tests run.
	os.Unsetenv("GITHUB_ACTIONS")
	cli.Child(catalogue())
	os.Exit(m.Run())
}
