package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bench"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/format"
	"github.com/stormwatch/stormwatch/internal/suggest"
)

// series is one row of bench's table: the measurements of one fault with one client on one engine, over many seeds.
type series struct {
	bench.Series
	engine runner.Engine
	client runner.Client
	runs   int // how many seeds are to be measured
	// wrongViews holds the first failure of each check that found wrong data in the view. The recovery times would not reveal these
	// failures.
	wrongViews []wrongView
	// problem names the cause of the staleness in the first run that never recovered.
	problem string
	// shortLimit explains the first measured run in which even etcd missed the user's limit.
	shortLimit string
	// baseline is the same series in the build of --against, or nil.
	baseline *series
}

type wrongView struct {
	seed    uint64
	verdict record.Verdict
}

// add adds the measurement of a run.
func (s *series) add(r *harness.Result) {
	m := bench.Of(r)
	s.Measured = append(s.Measured, m)
	s.problem = cmp.Or(s.problem, m.Problem)
	if m.NotJudged && m.Failure == "" {
		s.shortLimit = cmp.Or(s.shortLimit, r.Cause)
	}

	for _, v := range r.Failed() {
		isWrong := v.Check == rule.NothingLost || v.Check == rule.NoWayBack
		if isWrong && !slices.ContainsFunc(s.wrongViews, func(w wrongView) bool { return w.verdict.Check == v.Check }) {
			s.wrongViews = append(s.wrongViews, wrongView{r.Seed, v})
		}
	}
}

// hasRuns reports whether the series has a run that did not end in a usage error.
func (s *series) hasRuns() bool {
	return slices.ContainsFunc(s.Measured, func(m bench.Measurement) bool { return !m.Usage })
}

// lacksUpdates reports whether the series has runs, and the client followed no key that gets updates in any of them.
func (s *series) lacksUpdates() bool {
	hasOther := slices.ContainsFunc(s.Measured, func(m bench.Measurement) bool { return m.Failure != runstate.ErrNoUpdates.Error() })
	return len(s.Measured) > 0 && !hasOther
}

// words returns the command and the flags that select the series' case and its swept value.
func (s *series) words() []string {
	words := []string{"bench", "--case", s.Case.Name}
	if s.Case.Name == s.Case.Fault {
		words[1] = "--fault"
	}
	if s.Set != nil {
		words = append(words, "--sweep", s.Set.String())
	}
	return words
}

// title names the series in a line of progress or an error.
func (s *series) title() string {
	title := fmt.Sprintf("%s with %s", s.Case.Name, format.Manager(s.Manager))
	if s.engine.Kind != runner.Virtual {
		title += " on " + s.engine.String()
	}
	if s.Set != nil {
		title += ", " + s.Set.String()
	}
	return title
}

// series returns a series for each chosen engine, case, manager and swept value, or a usage error.
func (b *benchmark) series() ([]*series, error) {
	if len(b.sweep.settings) > 0 && !slices.Equal(b.engines, []runner.Engine{virtualEngine}) {
		return nil, fmt.Errorf("--sweep needs the %s engine, which uses production timeouts", runner.Virtual)
	}
	cases, err := b.chosenCases()
	if err != nil {
		return nil, err
	}
	managers, err := b.chosenManagers()
	if err != nil {
		return nil, err
	}
	var list []*series
	for _, e := range b.engines {
		for _, one := range cases {
			for _, m := range managers {
				client := cmp.Or(b.client, runner.Client{Name: m.Name})
				row := series{engine: e, client: client, runs: b.runsOn(e), Series: bench.Series{
					Case: one, Engine: e.String(), Manager: m.Name, Workload: cmp.Or(b.workload, m.Workloads[0].Name),
				}}
				list = append(list, b.sweep.expand(row)...)
			}
		}
	}
	return list, nil
}

// runsOn returns the number of seeds of each series on an engine.
func (b *benchmark) runsOn(e runner.Engine) int {
	if e.Kind == runner.Virtual {
		return cmp.Or(b.runs, runsInVirtualTime)
	}
	return cmp.Or(b.runs, runsInRealTime)
}

// chosenManagers returns the clients to measure: the user's program, if there is one, or else the chosen Go managers.
func (b *benchmark) chosenManagers() (list []harness.Candidate, err error) {
	if b.client.Program != nil {
		list = []harness.Candidate{b.manager}
	} else if list, err = b.catalogue.chooseCandidates(b.managers, b.catalogue.benchNames(), b.workload); err != nil {
		return nil, err
	}

	for _, m := range list {
		if err := b.sweep.check(m); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// chosenCases returns the cases named by --case and --fault, or the default ones.
func (b *benchmark) chosenCases() ([]bench.Case, error) {
	if len(b.cases) == 0 && len(b.faults) == 0 {
		return bench.Cases(), nil
	}
	byName := map[string]bench.Case{}
	var all []string
	for _, one := range bench.Cases() {
		byName[one.Name] = one
		all = append(all, one.Name)
	}
	var list []bench.Case
	for _, name := range b.cases {
		one, ok := byName[name]
		if !ok {
			return nil, suggest.Unknown("case", name, all)
		}
		list = append(list, one)
	}
	for _, text := range b.faults {
		f, err := fault.Parse(text)
		if err == nil {
			err = checkBenchMembers(f)
		}
		if err != nil {
			return nil, fmt.Errorf("--fault: %w", err)
		}
		list = append(list, bench.Case{Name: f.String(), Fault: f.String()})
	}
	return list, nil
}

// checkBenchMembers returns an error if a fault names a member that the benchmark's clusters lack.
func checkBenchMembers(f fault.Fault) error {
	s := schedule.Schedule{Steps: []schedule.Step{{Action: schedule.Inject{Fault: f}}}}
	for _, name := range f.Clusters() {
		s.Clusters = append(s.Clusters, harness.Spec{Name: name, Members: benchMembers})
	}
	return s.Check()
}

// sweep is the value of the flag --sweep: the values of one interval. The zero value sweeps nothing.
type sweep struct{ settings []bench.Setting }

// Set reads a name and values such as "election=500ms,1s,2s".
func (s *sweep) Set(text string) error {
	if len(s.settings) > 0 {
		return fmt.Errorf("want one interval to sweep, not two")
	}
	name, list, ok := strings.Cut(text, "=")
	if !ok {
		return fmt.Errorf("want an interval and its values, such as election=500ms,1s,2s")
	}
	var settings []bench.Setting
	for word := range strings.SplitSeq(list, ",") {
		value, err := time.ParseDuration(strings.TrimSpace(word))
		if err != nil || value <= 0 {
			return fmt.Errorf("%q is not a duration such as 500ms", word)
		}
		settings = append(settings, bench.Setting{Name: strings.TrimSpace(name), Value: value})
	}
	s.settings = settings
	return nil
}

// check returns an error if a manager cannot be measured with one of the values.
func (s *sweep) check(m harness.Candidate) error {
	for _, one := range s.settings {
		if err := one.Check(bound.Production(), m); err != nil {
			return fmt.Errorf("--sweep: %w", err)
		}
	}
	return nil
}

// expand returns a copy of row for each swept value, or just row if there is no sweep.
func (s *sweep) expand(row series) []*series {
	if len(s.settings) == 0 {
		return []*series{&row}
	}
	var list []*series
	for i := range s.settings {
		one := row
		one.Set = &s.settings[i]
		list = append(list, &one)
	}
	return list
}
