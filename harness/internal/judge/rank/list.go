package rank

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/text"
)

// KnownList holds the entries of a --known file.
type KnownList []KnownEntry

// ReadKnownLines returns the lines of a file. It ignores empty lines and comments after #, and the colour codes and invisible characters in
// text copied from a terminal or a web page.
func ReadKnownLines(from io.Reader) (lines []string, err error) {
	saved, err := text.Read(from)
	if err != nil {
		return nil, fmt.Errorf("read the known failures: %w", err)
	}
	for line := range strings.Lines(text.Visible(saved)) {
		if line := text.Uncomment(strings.Join(strings.Fields(line), " ")); line != "" {
			lines = append(lines, line)
		}
	}
	return lines, nil
}

// ReadKnown parses the text of a file, and rejects misspelt names. scenarios are the valid scenarios; nil allows any.
func ReadKnown(file string, scenarios []string) (KnownList, error) {
	lines, err := ReadKnownLines(strings.NewReader(file))
	if err != nil {
		return nil, err
	}

	list := ParseKnown(lines)
	for _, e := range list {
		if err := e.Validate(scenarios); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// For returns the entries that apply to a candidate: those that name it, and those that name no candidate.
func (l KnownList) For(candidate string) KnownList {
	return slices.DeleteFunc(slices.Clone(l), func(e KnownEntry) bool { return e.Candidate != "" && e.Candidate != candidate })
}

// Accepts reports whether an entry makes a failure known.
func (l KnownList) Accepts(f Failure) bool {
	return slices.ContainsFunc(l, func(e KnownEntry) bool { return e.Accepts(f) })
}

// Mark sets Known in the failed verdicts on a scenario's run. It reports whether the run has failed, and only with known failures.
func (l KnownList) Mark(scenario string, outcome record.Outcome, verdicts []record.Verdict) bool {
	onlyKnown := outcome == record.Failed
	for i, v := range verdicts {
		if v.Outcome == record.Failed {
			verdicts[i].Known = IsExcused(v) || l.Accepts(Failure{Verdict: v, Scenario: scenario})
			onlyKnown = onlyKnown && verdicts[i].Known
		}
	}
	return onlyKnown
}

// maxScenarios is the largest number of scenarios for which [ProposeKnown] lists a problem once per scenario. A more widespread problem
// gets a single entry without a scenario.
const maxScenarios = 3

// ProposeKnown returns entries that accept the failures which are not yet known, and as little else as possible. A problem that appears in
// only a few scenarios gets one entry per scenario, so that the list does not hide another bug with the same name elsewhere.
func ProposeKnown(failures []Failure) (entries KnownList) {
	scenarios := map[KnownEntry][]string{}
	for _, f := range failures {
		problem := NarrowestEntry(f.Verdict)
		if !slices.Contains(scenarios[problem], f.Scenario) {
			scenarios[problem] = append(scenarios[problem], f.Scenario)
		}
	}

	for _, f := range failures {
		e := NarrowestEntry(f.Verdict)
		// An entry such as "no crash: crash in main.load" is narrow enough without a scenario.
		if len(scenarios[e]) <= maxScenarios && !e.IsCause() {
			e = KnownEntry{Scope: f.Scenario, Check: e.Scope, Name: e.Name}
		}
		if !f.Known && !slices.Contains(entries, e) {
			entries = append(entries, e)
		}
	}
	return entries
}

// Elsewhere returns the problems that are new in one scenario, and known in another.
func Elsewhere(failures []Failure) (problems []string) {
	accepted := map[KnownEntry]bool{}
	for _, f := range failures {
		if Status(f.Verdict) == Known {
			accepted[NarrowestEntry(f.Verdict)] = true
		}
	}

	for _, f := range failures {
		problem := NarrowestEntry(f.Verdict)
		if !f.Known && accepted[problem] && !slices.Contains(problems, problem.String()) {
			problems = append(problems, problem.String())
		}
	}
	return problems
}
