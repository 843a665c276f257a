package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
)

// This file decides which candidates a command tests, and how the output tells several of them apart.

func candidateName(m harness.Candidate) string { return m.Name }

// ownCandidates returns the candidates that make up the user's service: all that are not built in, and have no known bug.
func (c Catalogue) ownCandidates() []harness.Candidate {
	return slices.DeleteFunc(slices.Clone(c.Candidates), func(m harness.Candidate) bool {
		isBuiltIn := m.BuiltInName != "" && m.BuiltInName == m.Name
		return isBuiltIn || m.Caught != ""
	})
}

// defaultNames returns the names of the candidates that are tested without --manager. These are the user's own candidates or, in a
// catalogue without any, the first candidate. A command that tests only one client takes the first name.
func (c Catalogue) defaultNames() []string {
	if own := c.ownCandidates(); len(own) > 0 {
		return mapSlice(own, candidateName)
	}
	return c.candidateNames()[:1]
}

// benchNames returns the names of the candidates that bench measures without --manager.
func (c Catalogue) benchNames() []string {
	if len(c.ForBench) > 0 {
		return c.ForBench
	}
	return c.defaultNames()
}

// chooseCandidates returns the named candidates, each once. If none is named, it returns those of the defaults that support the workload.
// An empty workload means each candidate's default workload.
func (c Catalogue) chooseCandidates(named, defaults []string, workload string) (chosen []harness.Candidate, _ error) {
	names := named
	if len(named) == 0 {
		names = defaults
	}

	var unsupported []error
	for i, name := range names {
		m, err := c.candidate(name)
		if err != nil {
			return nil, err
		}
		if err := checkWorkload(m, workload); err != nil {
			unsupported = append(unsupported, err)
		} else if !slices.Contains(names[:i], name) {
			chosen = append(chosen, m)
		}
	}
	if len(named) > 0 || len(chosen) == 0 {
		return chosen, errors.Join(unsupported...)
	}
	return chosen, nil
}

// chooseClients returns the clients of a command that tests several. resolved is the result of [clientFlags.resolve].
func (f testbedFlags) chooseClients(c Catalogue, resolved runner.Client) ([]runner.Client, error) {
	if resolved.Program != nil {
		return []runner.Client{resolved}, nil
	}
	chosen, err := c.chooseCandidates(f.clientFlags.managers, c.defaultNames(), f.workload)
	return mapSlice(chosen, func(m harness.Candidate) runner.Client { return runner.Client{Name: m.Name} }), err
}

func clientNames(clients []runner.Client) []string { return mapSlice(clients, runner.Client.Title) }

// leftOutLine returns a line that names the user's own candidates that are not among the tested clients. It returns "" if there are none,
// or if the client is a program.
func (c Catalogue) leftOutLine(tested ...runner.Client) string {
	isTested := func(name string) bool { return slices.Contains(tested, runner.Client{Name: name}) }
	others := slices.DeleteFunc(mapSlice(c.ownCandidates(), candidateName), isTested)
	if len(others) == 0 || tested[0].Program != nil {
		return ""
	}
	return fmt.Sprintf("left out: %s (choose with --manager)", strings.Join(others, ", "))
}

// candidateLabel is the name of a candidate, as the output of a command shows it. The zero value suits a catalogue with one candidate.
type candidateLabel struct {
	// inResults names the candidate beside its results. It is empty if the command tests no other candidate.
	inResults string
	// inKnownLines names the candidate in the proposed lines for --known. It is also set if the command leaves out the other candidates,
	// because a line without a name would hide their problems in a later run.
	inKnownLines string
}

// label returns the label of a candidate, in a command that tests numTested candidates.
func (c Catalogue) label(name string, numTested int) candidateLabel {
	if numTested > 1 {
		return candidateLabel{inResults: name, inKnownLines: name}
	}
	if own := c.defaultNames(); len(own) > 1 && slices.Contains(own, name) {
		return candidateLabel{inKnownLines: name}
	}
	return candidateLabel{}
}

// prefix returns the text that begins a line about the candidate.
func (l candidateLabel) prefix() string { return rank.CandidatePrefix(l.inResults) }

// wrap returns err with the candidate's name in each of its messages and annotations.
func (l candidateLabel) wrap(err error) error {
	switch err := err.(type) {
	case finding:
		err.title = l.prefix() + err.title
		return err
	case incompleteError:
		return incompleteError{fmt.Errorf("%s%w", l.prefix(), err.error)}
	case interface{ Unwrap() []error }:
		return errors.Join(mapSlice(err.Unwrap(), l.wrap)...)
	}
	return err
}
