package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/internal/suggest"
	"github.com/stormwatch/stormwatch/internal/text"
)

// knownHelp describes the --known file.
const knownHelp = "A --known file has one problem per line, such as \"stale-watch\", or \"hung-leader-disk: stale-watch\" for one " +
	"scenario or schedule. \"[NAME] stale-watch\" applies to one manager. Comments start with #. docs/gate.md has all forms.\n\n"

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
// not worth aborting a nightly soak for. A line may name one of the catalogue's candidates, or a tested client.
func (c Catalogue) warnUnknownNames(out io.Writer, lines []string, tested ...string) {
	managers := append(c.candidateNames(), tested...)
	for _, e := range rank.ParseKnown(lines) {
		if err := cmp.Or(checkManager(e, managers), e.Validate(c.scenarioNames())); err != nil {
			fmt.Fprintf(out, "warning: --known: %v\n", err)
		}
	}
}

// checkManager returns an error if an entry names a candidate that is not among the managers.
func checkManager(e rank.KnownEntry, managers []string) error {
	if e.Candidate == "" || slices.Contains(managers, e.Candidate) {
		return nil
	}
	return suggest.Unknown("manager", e.Candidate, slices.Compact(slices.Sorted(slices.Values(managers))))
}

// readKnownFailures reads a file of known failures, and rejects misspelt names. scenarios lists the valid scenarios; nil allows any.
func readKnownFailures(name string, scenarios, managers []string) (rank.KnownList, error) {
	lines, err := readKnownLines(name)
	if err != nil {
		return nil, err
	}

	list, err := rank.ReadKnown(strings.Join(lines, "\n"), scenarios)
	for _, e := range list {
		err = cmp.Or(err, checkManager(e, managers))
	}
	if err != nil {
		return nil, fmt.Errorf("--known: %w", err)
	}
	return list, nil
}
