package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/known"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/soak"
	"github.com/stormwatch/stormwatch/internal/text"
)

// knownHelp describes the --known file.
const knownHelp = "A --known file has one problem per line, such as \"stale-watch\", or \"hung-leader-disk: stale-watch\" for one " +
	"scenario or schedule. Comments start with #. docs/nightly.md has all forms.\n\n"

// readKnownLines reads the file of known failures; no name means that there is none.
func readKnownLines(name string) ([]string, error) {
	if name == "" {
		return nil, nil
	}
	saved, err := text.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("--known: %w", err)
	}
	return soak.ReadKnown(strings.NewReader(saved))
}

// warnUnknownNames warns about each misspelt name in the lines. Such a line accepts nothing, and is no reason to lose a night's soak.
func warnUnknownNames(out io.Writer, lines, scenarios []string) {
	for _, e := range known.Parse(lines) {
		if err := e.Validate(scenarios); err != nil {
			fmt.Fprintf(out, "warning: --known: %v\n", err)
		}
	}
}

// knownFailures has the names in a file of known failures, by their scope: see [known.Entry].
type knownFailures map[string][]string

// readKnownFailures reads a file of known failures, and rejects misspelt names. scenarios lists the valid scenarios; nil allows any.
func readKnownFailures(name string, scenarios []string) (knownFailures, error) {
	lines, err := readKnownLines(name)
	if err != nil {
		return nil, err
	}
	failures := knownFailures{}
	for _, e := range known.Parse(lines) {
		if err := e.Validate(scenarios); err != nil {
			return nil, fmt.Errorf("--known: %w", err)
		}
		failures[e.Scope] = append(failures[e.Scope], e.Name)
	}
	return failures, nil
}

// has reports whether a run failed with only known failures.
func (f knownFailures) has(r *harness.Result) bool {
	return r.Outcome == record.Failed && !slices.ContainsFunc(r.Failed(), func(v record.Verdict) bool { return !f.lists(r.Scenario, v) })
}

// lists reports whether a failure in a scenario is known.
func (f knownFailures) lists(scenario string, v record.Verdict) bool {
	for _, scope := range []string{"", scenario, v.Oracle} {
		for _, name := range f[scope] {
			if (known.Entry{Scope: scope, Name: name}).Accepts(known.Failure{Verdict: v, Scenario: scenario}) {
				return true
			}
		}
	}
	return false
}
