package cli

import (
	"encoding/json"
	"errors"
	"io"
	"os"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
)

// envSaveProgram is an environment variable that names a file. If it is set, the child process of a run writes the description of the
// program under test to that file, instead of running the program.
const envSaveProgram = "STORMWATCH_TEST_SAVE_PROGRAM"

// saveProgramInChild takes the place of [Child] if envSaveProgram is set.
func saveProgramInChild() {
	file := os.Getenv(envSaveProgram)
	if file == "" {
		return
	}

	save := func(client runner.Client) (harness.Candidate, error) {
		text, err := json.Marshal(client.Program)
		return harness.Candidate{}, errors.Join(errors.New("the program is only saved"), err, os.WriteFile(file, text, 0o600))
	}
	runner.Child(func(io.Reader) (runner.Catalogue, error) {
		return runner.Catalogue{Candidate: save, Scenario: catalogue().scenario}, nil
	})
}
