package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
)

// makeLogsDir creates the directory of --logs, and returns its absolute path, since a run works in another directory.
func makeLogsDir(dir string, engines []runner.Engine) (string, error) {
	if dir == "" {
		return "", nil
	}
	if !slices.ContainsFunc(engines, func(e runner.Engine) bool { return e.Kind != runner.Virtual }) {
		return "", errors.New("--logs needs a run in real time: add --engine embedded")
	}
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return "", fmt.Errorf("--logs: %w", err)
	}
	return filepath.Abs(dir)
}
