package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/cli/internal/terminal"
	"github.com/stormwatch/stormwatch/harness/record"
)

// matrix holds the state of the matrix command, which runs every chosen scenario with every chosen manager.
type matrix struct {
	catalogue Catalogue
	scenarios []harness.Scenario
	managers  []harness.Candidate
	workload  string // if empty, each manager uses its default workload
	seed      uint64
	limit     time.Duration
	full      bool // use full-length runs instead of brief ones
	strict    bool // require every scenario to catch a manager with a known bug
	saveFlags saveFlags
	// cells holds the results, indexed by scenario and then by manager. A cell is nil if its run did not finish.
	cells [][]*matrixCell
	// unjudged are the results of the runs that could not be judged.
	unjudged []*harness.Result
}

// matrixCell is the result of one scenario with one manager.
type matrixCell struct {
	*harness.Result
	// killedBy is the check that failed, or empty if none did. If several failed, it is the check in the candidate's Caught field if that
	// is among them, and otherwise the first.
	killedBy string
}

func newMatrix(c Catalogue) *cobra.Command {
	m := matrix{catalogue: c}
	var scenarios, managers []string
	var results string
	cmd := &cobra.Command{
		Use:   "matrix",
		Short: "Test the checks: run every scenario with every Go manager",
		Long: "Run every scenario with every Go manager in virtual time, and print which check catches which client. This tests " +
			"the scenarios and the checks: a client with a known bug names the check that must catch it.\n\n" +
			"Runs end a few seconds after the views recover, unless the client declares that its bug shows only later. With --full " +
			"they continue for half a minute or more, which takes twice as long. --json adds the check of each cell as killed_by.\n\n" +
			"Exit status: 0 if every flawed client was caught by its check in at least one scenario, and all other clients passed; " +
			"1 if not; 2 on a usage error; 3 if a run could not be judged. If only some scenarios run, no client has to be caught. With " +
			"--strict the status is also 1 if a scenario catches no flawed client, not counting clients that most scenarios catch.",
		Example: "  matrix\n" +
			"  matrix --scenario hung-leader-disk,leader-isolated --manager naive",
		Args: noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := c.refuseInstalledCommand(); err != nil && len(managers) == 0 {
				return err
			}
			if err := m.choose(scenarios, managers); err != nil {
				return err
			}
			if err := checkWorkspace(cmd.Context()); err != nil {
				return err
			}
			return m.run(cmd, results)
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&scenarios, "scenario", nil, "the `names` of the scenarios to run (default: all)")
	f.StringSliceVar(&managers, "manager", nil, "the `names` of the clients to run (default: all)")
	addWorkload(cmd, &m.workload)
	f.Uint64Var(&m.seed, "seed", 1, seedUsage)
	addLimit(cmd, &m.limit)
	f.BoolVar(&m.full, "full", false, "use full-length runs, as the run command does")
	f.BoolVar(&m.strict, "strict", false, "also require every scenario to catch a client")
	m.saveFlags.add(f)
	f.StringVar(&results, "json", "", jsonLinesUsage)
	return cmd
}

// choose looks up the named scenarios and managers. An empty list selects all of them.
func (m *matrix) choose(scenarios, managers []string) error {
	if len(scenarios) == 0 {
		scenarios = m.catalogue.inProcessScenarios()
	}
	if len(scenarios) == 0 {
		return errNoScenarios
	}
	if len(managers) == 0 {
		managers = m.catalogue.candidateNames()
	}
	for _, name := range scenarios {
		s, err := m.catalogue.scenario(name)
		if err != nil {
			return err
		}
		m.scenarios = append(m.scenarios, s)
	}
	for _, name := range managers {
		c, err := m.catalogue.candidate(name)
		if err != nil {
			return err
		}
		if err := checkWorkload(c, m.workload); err != nil {
			return err
		}
		m.managers = append(m.managers, c)
	}
	return nil
}

// run executes all runs and prints the matrix. file is the value of --json.
func (m *matrix) run(cmd *cobra.Command, file string) error {
	announceIgnoredFile(cmd, "matrix tests only the Go managers; run tests a program")
	m.cells = make([][]*matrixCell, len(m.scenarios))
	for i := range m.cells {
		m.cells[i] = make([]*matrixCell, len(m.managers))
	}
	b := batchRunner{
		outputs: newOutputs(cmd),
		worker:  runner.Worker{Keys: m.catalogue.keys}, engines: []runner.Engine{virtualEngine}, run: m.runAt,
		runsPerChild: matrixRunsPerChild,
		numRuns:      func(runner.Engine) int { return len(m.scenarios) * len(m.managers) },
		json:         file, saveFlags: m.saveFlags, lean: true,
	}
	return b.execute(cmd, func(at run, r *harness.Result) bool {
		row, column := at.row/len(m.managers), at.row%len(m.managers)
		one := &matrixCell{Result: r, killedBy: catchingCheck(r, m.managers[column])}
		b.progress.End(at.name, one.String(), r, true)
		if !r.Usage {
			b.write(one)
		}
		if !b.interrupted(r) {
			m.cells[row][column] = one
			if r.Outcome == record.NotJudged {
				m.unjudged = append(m.unjudged, r)
			}
		}
		return true
	}, func(out io.Writer) error {
		m.print(out)
		appendJobSummary(cmd, m.markdown)
		b.saver.reportAllSkipped(m.results())
		return m.outcome()
	})
}

// matrixRunsPerChild is how many runs one child process executes.
const matrixRunsPerChild = 10

// runAt returns run i. Runs are numbered scenario by scenario.
func (m *matrix) runAt(_ runner.Engine, i int) run {
	s, c := m.scenarios[i/len(m.managers)], m.managers[i%len(m.managers)]
	_, late := c.Late[s.Name]
	return run{row: i, name: s.Name + " with " + c.Name, words: []string{"run", s.Name}, Spec: runner.Spec{
		Scenario: runner.ScenarioRef{Name: s.Name}, Engine: virtualEngine, Client: runner.Client{Name: c.Name},
		Workload: cmp.Or(m.workload, c.Workloads[0].Name), Seed: m.seed, Brief: !late && !m.full, Limit: m.limit,
	}}
}

// catchingCheck returns the failed check to show for a run, or "" if none failed. It prefers the check that is expected to catch the
// manager.
func catchingCheck(r *harness.Result, c harness.Candidate) string {
	failed := r.Failed()
	switch {
	case len(failed) == 0:
		return ""
	case slices.ContainsFunc(failed, func(v record.Verdict) bool { return v.Check == c.Caught }):
		return c.Caught
	}
	return failed[0].Check
}

// String returns the outcome of the run in a few words.
func (c *matrixCell) String() string {
	if c.killedBy != "" {
		return "caught by " + c.killedBy
	}
	return terminal.OutcomeText(c.Outcome)
}

// MarshalJSON encodes the result in the format of run --json, and adds the field killed_by: the check that caught the manager, or null.
func (c *matrixCell) MarshalJSON() ([]byte, error) {
	result, err := c.Result.MarshalJSON()
	killer := []byte("null")
	if err == nil && c.killedBy != "" {
		killer, err = json.Marshal(c.killedBy)
	}
	return fmt.Appendf(bytes.TrimSuffix(result, []byte("}")), `,"killed_by":%s}`, killer), err
}

// outcome returns the errors that determine the exit code, or nil.
func (m *matrix) outcome() error {
	wrong := mapSlice(m.violations(), func(text string) error { return finding{errFailed, "matrix", text} })
	return errors.Join(append(wrong, resultsError(m.unjudged), incompleteIfUntested(m.results(), ""))...)
}

// results returns the result of each cell that has one.
func (m *matrix) results() (results []*harness.Result) {
	for _, cell := range slices.Concat(m.cells...) {
		if cell != nil {
			results = append(results, cell.Result)
		}
	}
	return results
}

// violations returns a message for each manager that did not fail or pass as expected. With --strict, it adds one for each scenario that
// caught no manager.
func (m *matrix) violations() (list []string) {
	for i, c := range m.managers {
		list = append(list, m.managerViolations(i, c)...)
	}
	if m.strict {
		list = append(list, m.scenarioViolations()...)
	}
	return list
}

// managerViolations returns a message for each unexpected outcome of manager i. A manager without a known bug must pass every scenario. A
// manager with a known bug must fail its expected check at least once, but only if all scenarios ran.
func (m *matrix) managerViolations(i int, c harness.Candidate) []string {
	var list []string
	ran, caught := 0, false
	for _, row := range m.cells {
		switch one := row[i]; {
		case one == nil || one.Outcome == record.NotJudged:
		case c.Caught == "" && one.killedBy != "":
			list = append(list, fmt.Sprintf("%s should pass, but in %s it was %s\n  again: %s", c.Name, one.Scenario, one, one.Again))
			ran++
		default:
			ran++
			caught = caught || one.killedBy == c.Caught
		}
	}
	if c.Caught != "" && !caught && ran == len(m.catalogue.inProcessScenarios()) {
		list = append(list, fmt.Sprintf("%s should be caught by %s in some scenario, but is not", c.Name, c.Caught))
	}
	return list
}

// scenarioViolations returns a message for each scenario in which no manager failed its expected check. A manager that fails in more than
// two thirds of the scenarios does not count, because catching it does not show that this scenario is needed.
func (m *matrix) scenarioViolations() (list []string) {
	catches := map[string]bool{}
	for i, c := range m.managers {
		var in []string
		for _, row := range m.cells {
			if one := row[i]; one != nil && one.killedBy != "" && one.killedBy == c.Caught {
				in = append(in, one.Scenario)
			}
		}
		for _, name := range in {
			catches[name] = catches[name] || 3*len(in) <= 2*len(m.scenarios)
		}
	}
	for i, s := range m.scenarios {
		// Requiring a pass exempts the scenarios that the virtual engine skips for every manager.
		passed := slices.ContainsFunc(m.cells[i], func(one *matrixCell) bool { return one != nil && one.Outcome == record.Passed })
		if ran := !slices.Contains(m.cells[i], nil); ran && passed && !catches[s.Name] {
			list = append(list, s.Name+" should catch a manager that passes most scenarios, but does not")
		}
	}
	return list
}
