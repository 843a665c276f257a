package cli

import (
	"io"

	"github.com/stormwatch/stormwatch/harness/cli/internal/keys"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
)

// Child carries out runs in a process that [Execute] has started for them; it then ends the process and does not return. In every other
// process it returns at once. [Main] calls it. A test that calls [Execute] must call it first in TestMain, with the same catalogue:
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
