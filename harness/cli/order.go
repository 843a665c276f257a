package cli

import (
	"cmp"
	"errors"
	"maps"
	"strconv"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bench"
	"github.com/stormwatch/stormwatch/harness/internal/command"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// order says what a child process is to do. It holds names, since functions cannot be sent to another process; the child looks them up in
// the same catalogue.
//
// The child's memory contains the text of its order, and an exact replay depends on the layout of that memory. So an order contains nothing
// that does not change the run.
type order struct {
	Story                     story
	Engine, Manager, Workload string
	Seed                      uint64
	Within                    harness.Limits
	// Brief makes the run with [bound.Timing.Brief].
	Brief bool `json:",omitempty"`
	// Lean leaves the record out of the result.
	Lean bool `json:",omitempty"`
	// Limit is how long each run may take by the wall clock; then its process is killed. Zero: see [story.limit].
	Limit time.Duration `json:"-"`
	// Dir is the directory in which a program is started; empty for other managers.
	Dir string `json:",omitempty"`
	// Typed are the flags of a program with their secrets, which its name lacks.
	Typed string `json:",omitempty"`
	// Set overrides an interval for a measurement. It may be nil.
	Set *bench.Setting `json:",omitempty"`
}

// story selects the scenario to run. If Schedule is set, the scenario is built from it. If Fault is set, it is the [bench.Case] for that
// fault, which ends when the view has recovered. Otherwise it is the catalogue's scenario called Name.
type story struct {
	Name     string
	Schedule string `json:",omitempty"`
	Fault    string `json:",omitempty"`
}

// scenario finds the scenario in the catalogue, or makes it.
func (s story) scenario(c Catalogue) (harness.Scenario, error) {
	switch {
	case s.Schedule != "":
		parsed, err := schedule.Parse(s.Schedule)
		return parsed.Scenario(s.Name), err
	}
	return c.scenario(s.Name)
}

// limit returns a run's default wall-clock limit. Virtual time runs a few thousand times faster than real time, or a tenth of that with
// several managers on a busy machine, so a tenth of the schedule's length leaves a fiftyfold margin. A step takes about 10 ms. In real
// time, a run lasts as long as its schedule, and recoveries may double that. Both limits allow for process startup and machine stalls.
func (s story) limit(e engine) time.Duration {
	virtual := e.name == virtualName
	parsed, err := schedule.Parse(s.Schedule)
	switch {
	case s.Schedule == "" && virtual: // only its code knows how long a scenario is
		return 5 * time.Minute
	case s.Schedule == "" || err != nil:
		return 15 * time.Minute
	case virtual:
		return time.Minute + (parsed.End() / 10).Round(time.Second) + time.Duration(len(parsed.Steps))*100*time.Millisecond
	}
	return 2*time.Minute + 2*parsed.End().Round(time.Second)
}

// candidate finds the order's candidate. The order's limits override the candidate's own.
func (o order) candidate(c Catalogue) (m harness.Candidate, err error) {
	if isProgram(o.Manager) {
		m, err = c.program(cmp.Or(o.Typed, o.Manager), o.Dir)
	} else {
		m, err = c.candidate(o.Manager)
	}
	m.Within = override(m.Within, o.Within)
	return m, err
}

// again returns the command that repeats the run. words select what to run, such as "run" and "leader-moved".
func (o order) again(words ...string) string {
	words = append(append(words, engineWords(o.Engine)...), managerWords(o.Manager)...)
	return o.line(append(words, "--workload", o.Workload, "--seed", strconv.FormatUint(o.Seed, 10))...)
}

// line returns a command line for this program, adding the remaining flags that affect the run.
func (o order) line(words ...string) string {
	words = append(program(), words...)
	if o.Brief {
		words = append(words, "--brief")
	}
	limits := within{o.Within}
	return command.Line(append(words, limits.again()...)...)
}

// override applies an order's limits to a candidate's. A limit for all faults replaces all of the candidate's limits.
func override(own, over harness.Limits) harness.Limits {
	if over.Any > 0 {
		own = harness.Limits{Any: over.Any}
	}
	of := map[string]time.Duration{}
	maps.Copy(of, own.Of)
	maps.Copy(of, over.Of)
	return harness.Limits{Any: own.Any, Of: of}
}

// without returns the result of an order that produced no record because of cause. It is a failure if the manager ended the process.
func (o order) without(cause error) *harness.Result {
	r := harness.Result{Scenario: o.Story.Name, Engine: o.Engine, Manager: o.Manager, Workload: o.Workload, Seed: o.Seed}
	result := harness.NotJudged(r, cause)
	if _, crashed := errors.AsType[*crashError](cause); crashed {
		result.Outcome, result.Cause = record.Failed, ""
		result.Verdicts = []record.Verdict{{Oracle: noCrash, Outcome: record.Failed, Evidence: cause.Error()}}
	}
	return result
}
