package search

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/internal/format"
)

// End is why a search has ended.
type End int

const (
	// Complete means that the strategy has had no more runs.
	Complete End = iota
	// FirstFailure means that a run has failed, and no other could be tried: the first run, the only one, or any of Explore.
	FirstFailure
	// NoStart means that the first run has neither passed nor failed the test.
	NoStart
	// Deadline means that the test has run out of time.
	Deadline
	// Cut means that the first limit, or else Err, has the reason.
	Cut
)

// Report is what a search has found.
type Report struct {
	End End
	// Selected is true if it has made only the run that the flag -run names.
	Selected bool
	// Err is set if the runs show nothing, whatever their outcomes.
	Err error
	// Unsafe is why no other search should follow in this process.
	Unsafe string

	Runs, Passed int
	Faulted      int // of those that passed
	Skipped      Tally
	Stalled      int
	Advice       []string // of the stalled runs that were skipped
	// Failures has each run that has failed or was excused, in order. Groups puts those that have failed together.
	Failures []Failure
	Groups   []*chaos.Failure
	// Violations are those of other promises, whatever the status of their runs.
	Violations []Violation
	Remarks    []chaos.Remark

	// Limits is what the runs have not covered. Without any, they have covered Scope.
	Limits []Limit
	Scope  string
	// Without has the entries of Options.Without, and Waived those that have left out a fault.
	Without []chaos.Entry
	Waived  []string
	// These are the faults that need more members, and those that Options.With could add.
	NeedMembers, Unasked []string

	skippedFaults Tally // the skipped runs with a fault in their plan
}

// Failure is a run that has failed or was excused.
type Failure struct {
	Name    string
	Faults  int
	Excused bool
	// Group is nil if it was excused, or has ended the search with FirstFailure.
	Group *chaos.Failure
	// Problem is zero outside package contract, and if the run has failed its test by itself.
	Problem chaos.Problem
	// Again is the command that repeats it. Story has its number, its events, and that command.
	Again, Story string
}

// Violation is a failure that has not ended its run.
type Violation struct {
	Failure
	Promise string
}

func newFailure(a Attempt, o Outcome) Failure {
	return Failure{
		Name: a.Run.Name(), Faults: a.Run.Faults(), Excused: o.Status == Excused,
		Problem: o.Chaos.Problem, Again: o.Again, Story: Story(a, o),
	}
}

func newViolation(a Attempt, o Outcome, v chaos.Violation) Violation {
	o.Chaos.Problem = v.Problem
	o.Story = v.Story
	return Violation{newFailure(a, o), v.Promise}
}

// Story returns the number of a failed run, its events, and the command that repeats it.
func Story(a Attempt, o Outcome) string {
	text := fmt.Sprintf("run %d failed:\n%s\nagain: %s", a.Number, o.Story, o.Again)
	if o.PlanError != "" {
		text += "\nthat command may not repeat it, since " + o.PlanError
	}
	return text
}

// Limit is something that a search has not covered.
type Limit struct {
	Text string
	// Advice is how to remove it. It is empty if Options.Strict accepts it.
	Advice string
}

// in returns the limit with the runs that have had it.
func (l Limit) in(seen Tally) Limit {
	l.Text = fmt.Sprintf("in %d, %s", seen.Runs, l.Text)
	if seen.Example != "" {
		l.Text += " (" + seen.Example + ")"
	}
	return l
}

func (r *Report) addWaived(entries ...string) {
	for _, entry := range entries {
		if !slices.Contains(r.Waived, entry) {
			r.Waived = append(r.Waived, entry)
		}
	}
}

// checkFaults sets Err if every run with a fault was skipped.
func (r *Report) checkFaults() {
	if r.Err == nil && r.skippedFaults.Runs > 0 && r.Faulted+len(r.Failures) == 0 {
		r.Err = fmt.Errorf("every run with a fault was skipped: remove the cause, or set Options.NoFaults\nthe first was %s",
			r.skippedFaults.Example)
	}
}

// Failed returns the number of runs that have failed without an excuse.
func (r Report) Failed() (runs int) {
	for _, f := range r.Failures {
		if !f.Excused {
			runs++
		}
	}
	return runs
}

// Summary says what the runs have covered.
func (r Report) Summary() string {
	var limits []string
	for _, l := range r.Limits {
		limits = append(limits, l.Text)
	}

	summary := fmt.Sprintf("%s passed, %d with a fault", format.Plural(r.Passed, "run", "runs"), r.Faulted)
	if violated := r.violatedPromises(); len(violated) > 0 {
		summary += "; not counting failures of " + strings.Join(violated, ", ")
	}
	if len(limits) > 0 {
		summary += "; limits: " + strings.Join(limits, "; ")
	} else if len(r.Failures) == 0 && !r.Selected {
		summary += "; that is " + r.Scope
	}
	if len(r.NeedMembers) > 0 {
		summary += "; only with Members: 3: " + strings.Join(r.NeedMembers, ", ")
	}
	if len(r.Unasked) > 0 {
		summary += "; not asked for with Options.With: " + strings.Join(r.Unasked, ", ")
	}
	return summary
}

func (r Report) violatedPromises() (names []string) {
	for _, v := range r.Violations {
		names = append(names, v.Promise)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Shortfalls returns why a test must fail although no run may have: it has run out of time, or has limits that strict does not accept.
func (r Report) Shortfalls(strict bool) (lines []string) {
	for _, l := range r.Limits {
		if strict && l.Advice != "" {
			lines = append(lines, fmt.Sprintf("etcdtest: Options.Strict: %s: %s", l.Text, l.Advice))
		}
	}
	if r.End == Deadline {
		lines = append(lines, "etcdtest: the search did not end before the test's deadline: raise -timeout, or lower Options.Runs")
	}
	return lines
}

// ListGroups names the simplest run of each group, and ends with the value of Options.Without that accepts them all.
func (r Report) ListGroups() string {
	lines := []string{fmt.Sprintf("etcdtest: %s of runs failed. The runs like them were left out, and may hide other bugs:",
		format.Plural(len(r.Groups), "group", "groups"))}
	for i, group := range r.Groups {
		lines = append(lines, fmt.Sprintf("%d. %s (%d left out)", i+1, group.Plan, group.LeftOut))
	}
	lines = append(lines, "to accept them for now, put this into etcdtest.Options:", fmt.Sprintf("Without: %q,", r.neededWithout()))
	return strings.Join(lines, "\n")
}

// neededWithout returns the entries that the test has, and then those of the groups, each once.
func (r Report) neededWithout() string {
	entries := slices.Clone(r.Without)
	for _, group := range r.Groups {
		entries = append(entries, group.Entries...)
	}

	var words []string
	for _, e := range entries {
		if !slices.Contains(words, e.String()) {
			words = append(words, e.String())
		}
	}
	return strings.Join(words, " ")
}
