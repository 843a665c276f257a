package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/keys"
	"github.com/stormwatch/stormwatch/internal/batch"
	"github.com/stormwatch/stormwatch/internal/suggest"
)

// Catalogue is what a command offers: the managers that it can test and the scenarios that it can run them through.
type Catalogue struct {
	// Candidates are the managers that can be tested; at least one is needed, and each needs a unique name and a workload. Without
	// --manager, run, soak and bench test every candidate that is not built in and has no known bug, and try tests the first of those. If
	// there is no such candidate, they test the first candidate of the list.
	Candidates []harness.Candidate
	// Scenarios are the scenarios that run can execute. With none, try and bench still work.
	Scenarios []harness.Scenario
	// Workloads are the workloads for a program started with --exec. The first is the default. If empty, the candidates' workloads are
	// used.
	Workloads []*harness.Workload
	// ForPrograms names the scenarios that run by default with --exec, where runs take real time. If empty, all scenarios run.
	ForPrograms []string
	// ForControllers names the scenarios that run by default with --kubernetes. If empty, ForPrograms applies.
	ForControllers []string
	// ForProbes names the scenarios that are added to the defaults if a program has both --probe and --write.
	ForProbes []string
	// ForBench names the candidates that bench compares by default. If empty, it compares those that run tests.
	ForBench []string

	keys   *keys.Loader
	gate   *gateSummary
	stderr io.Writer
	args   []string // the command line, without the program's name
}

// check reports every mistake that makes the catalogue unusable.
func (c Catalogue) check() error {
	var errs []error
	if len(c.Candidates) == 0 {
		errs = append(errs, errors.New("the catalogue has no candidate: cli.Main needs at least one manager to test"))
	}
	for _, m := range c.Candidates {
		switch {
		case m.New == nil:
			errs = append(errs, fmt.Errorf("candidate %s lacks New, which creates the manager", m.Name))
		case len(m.Workloads) == 0:
			errs = append(errs, fmt.Errorf("candidate %s names no workload: it needs at least one", m.Name))
		case slices.Contains(m.Workloads, nil):
			errs = append(errs, fmt.Errorf("candidate %s has a nil workload", m.Name))
		}
	}
	for _, twice := range duplicates(c.candidateNames()) {
		errs = append(errs, fmt.Errorf("two candidates are called %q: names must differ", twice))
	}
	for _, twice := range duplicates(c.scenarioNames()) {
		errs = append(errs, fmt.Errorf("two scenarios are called %q: names must differ", twice))
	}
	return errors.Join(errs...)
}

// duplicates returns the names that a list contains more than once.
func duplicates(list []string) []string {
	sorted := slices.Sorted(slices.Values(list))
	var twice []string
	for i, name := range sorted {
		if i > 0 && name == sorted[i-1] {
			twice = append(twice, name)
		}
	}
	return slices.Compact(twice)
}

// mapSlice applies a function to each item of a list.
func mapSlice[T, U any](list []T, f func(T) U) []U {
	all := make([]U, len(list))
	for i, one := range list {
		all[i] = f(one)
	}
	return all
}

func (c Catalogue) candidateNames() []string { return mapSlice(c.Candidates, candidateName) }

func (c Catalogue) scenarioNames() []string {
	return mapSlice(c.Scenarios, func(s harness.Scenario) string { return s.Name })
}

// inProcessScenarios returns the names of the scenarios that apply to an in-process manager.
func (c Catalogue) inProcessScenarios() []string {
	inside := slices.DeleteFunc(slices.Clone(c.Scenarios), func(s harness.Scenario) bool { return s.Programs })
	return mapSlice(inside, func(s harness.Scenario) string { return s.Name })
}

func workloadNames(m harness.Candidate) []string {
	return mapSlice(m.Workloads, func(w *harness.Workload) string { return w.Name })
}

// candidate finds a candidate by name.
func (c Catalogue) candidate(name string) (harness.Candidate, error) {
	all := c.candidateNames()
	if i := slices.Index(all, name); i >= 0 {
		return c.Candidates[i], nil
	}
	if err := c.refuseInstalledCommand(); err != nil {
		return harness.Candidate{}, err
	}
	if strings.Contains(name, ",") {
		return harness.Candidate{}, fmt.Errorf("--manager %s: this command tests one manager; run and soak take a list", name)
	}
	if name == "hedged" || name == "protected" {
		return harness.Candidate{}, fmt.Errorf("the manager %s was removed; choose another with --manager, such as %s", name, all[0])
	}
	return harness.Candidate{}, suggest.Unknown("manager", name, all)
}

// savedManager returns the manager that runs a schedule or a soak whose file names saved. That is the same manager, except for hedged,
// which older releases had and the reference manager has replaced. In that case, savedManager prints a note.
func (c Catalogue) savedManager(out io.Writer, saved string) string {
	if saved != "hedged" || slices.Contains(c.candidateNames(), saved) {
		return saved
	}
	fmt.Fprintln(out, "the manager hedged is now called reference")
	return "reference"
}

// scenario finds a scenario by name.
func (c Catalogue) scenario(name string) (harness.Scenario, error) {
	all := c.scenarioNames()
	if i := slices.Index(all, name); i >= 0 {
		return c.Scenarios[i], nil
	}
	return harness.Scenario{}, suggest.Unknown("scenario", name, all)
}

// selectScenarios returns the scenarios with the wanted names, without duplicates. If wanted is empty, it returns all scenarios that do not
// need a separate program.
func (c Catalogue) selectScenarios(wanted []string) ([]harness.Scenario, error) {
	if len(wanted) == 0 {
		wanted = c.inProcessScenarios()
	}
	if len(wanted) == 0 || len(c.Scenarios) == 0 {
		return nil, errNoScenarios
	}
	if slices.Contains(wanted, staleLeader) && !slices.Contains(c.scenarioNames(), staleLeader) {
		return nil, fmt.Errorf("no scenario is called %q: %s", staleLeader, staleLeaderHint)
	}
	return batch.Select(c.Scenarios, wanted)
}

// The manual discusses the "stale leader" so prominently that users may try it as the name of a scenario. The hint tells them what to run.
const (
	staleLeader     = "stale-leader"
	staleLeaderHint = "run hung-leader-disk to test a client with one, or make one by hand: docs/stale-leader.md"
)

var errNoScenarios = errors.New("this command's catalogue has no scenario: use try, which runs a schedule")

// workloads returns the workloads of all candidates without repetition, in the order of their first appearance.
func (c Catalogue) workloads() []*harness.Workload {
	var list []*harness.Workload
	for _, m := range c.Candidates {
		for _, w := range m.Workloads {
			if !slices.ContainsFunc(list, func(o *harness.Workload) bool { return o.Name == w.Name }) {
				list = append(list, w)
			}
		}
	}
	return list
}

// checkWorkload returns an error unless a candidate supports the named workload. An empty name means the candidate's default workload.
func checkWorkload(m harness.Candidate, name string) error {
	all := workloadNames(m)
	if name == "" || slices.Contains(all, name) {
		return nil
	}
	return fmt.Errorf("the manager %s cannot be run with the workload %q; it supports %v", m.Name, name, all)
}
