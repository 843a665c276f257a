package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/internal/text"
)

// knownHelp describes the --known file.
const knownHelp = "A --known file has one problem per line, such as \"stale-watch\", or \"hung-leader-disk: stale-watch\" for one " +
	"scenario or schedule. Comments start with #. docs/gate.md has all forms.\n\n"

// readKnownLines returns the lines of the --known file, or nil if name is empty.
func readKnownLines(name string) ([]string, error) {
	if name == "" {
		return nil, nil
	}
	saved, err := text.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("--known: %w", err)
	}
	return rank.ReadKnownLines(strings.NewReader(saved))
}

// warnUnknownNames prints a warning for each misspelt name in the lines of a --known file. A misspelt line cannot hide a failure, so it is
// not worth aborting a nightly soak for.
func warnUnknownNames(out io.Writer, lines, scenarios []string) {
	for _, e := range rank.ParseKnown(lines) {
		if err := e.Validate(scenarios); err != nil {
			fmt.Fprintf(out, "warning: --known: %v\n", err)
		}
	}
}

// readKnownFailures reads a file of known failures, and rejects misspelt names. scenarios lists the valid scenarios; nil allows any.
func readKnownFailures(name string, scenarios []string) (rank.KnownList, error) {
	lines, err := readKnownLines(name)
	if err != nil {
		return nil, err
	}

	list, err := rank.ReadKnown(strings.Join(lines, "\n"), scenarios)
	if err != nil {
		return nil, fmt.Errorf("--known: %w", err)
	}
	return list, nil
}
