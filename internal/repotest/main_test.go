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

// catalogue is that of cmd/stormwatch, which cannot be imported.
func catalogue() cli.Catalogue {
	return cli.Catalogue{
		Candidates: scenarios.Managers(), Scenarios: scenarios.All(), Workloads: scenarios.Workloads(),
		ForPrograms: scenarios.ForPrograms(), ForControllers: scenarios.ForControllers(), ForProbes: scenarios.ForProbes(),
	}
}

// The command runs each scenario in a child process of its own binary, here the test binary.
func TestMain(m *testing.M) {
	if os.Getenv(asCommand) != "" {
		cli.Main(catalogue())
	}
	os.Unsetenv("GITHUB_ACTIONS") // the output is the same wherever the tests run
	cli.Child(catalogue())
	os.Exit(m.Run())
}
