package cli

import (
	"io"

	"github.com/stormwatch/stormwatch/harness/cli/internal/keys"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
)

// Child is the entry point of the child processes in which [Execute] executes its runs. In such a process, Child executes the runs and
// exits. In any other process it returns at once. [Main] calls Child. A test that calls [Execute] must call Child first in TestMain, with
// the same catalogue:
//
//	func TestMain(m *testing.M) {
//		cli.Child(catalogue)
//		os.Exit(m.Run())
//	}
func Child(c Catalogue) {
	runner.Child(func(stdin io.Reader) (_ runner.Catalogue, err error) {
		c.keys, err = keys.Receive(stdin)
		return runner.Catalogue{Candidate: c.candidateFor, Scenario: c.scenario}, err
	})
}
