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
	// Complete means that the search has made all runs that its strategy chose.
	Complete End = iota
	// FirstFailure means that the search has stopped at its first failed run. That happens in Explore, and in Chaos if it is the run
	// without faults or the only selected run.
	FirstFailure
	// NoStart means that the first run was skipped, excused or left out by a flag, so that no further runs could be planned.
	NoStart
	// Deadline means that the test has run out of time.
	Deadline
	// Cut means that the search has stopped early for another reason, which is in the first of Report.Limits, or else in Report.Err.
	Cut
)

// Report is what a search has found.
type Report struct {
	End End
	// Selected is true if the search has made only the run that the flag -run names.
	Selected bool
	// Err is set if the results are meaningless, for example because the runs share state, or because no request reached etcd.
	Err error
	// Unsafe, if it is not empty, is the reason why no further search should be made in this process.
	Unsafe string

	Runs, Passed  int
	Faulted       int // how many of the passed runs had a fault
	Skipped       Tally
	Stalled       int      // how many runs could not go on because virtual time stopped
	NeedsSettings bool     // a run has Outcome.NeedsSettings
	Advice        []string // the first Outcome.Advice of each kind
	// Failures has each run that has failed or was excused, in order. Groups has the groups of similar failed runs.
	Failures []Failure
	Groups   []*chaos.Failure
	// Violations lists where a run has broken a promise other than its own, whether or not that run has passed.
	Violations []Violation
	Remarks    []chaos.Remark

	// Limits lists what the runs have not covered. If it is empty, they have covered everything that Scope describes.
	Limits []Limit
	Scope  string
	// Without has the entries of Options.Without. Waived has the entries, and the names of scripted faults, that have really left something
	// out.
	Without []chaos.Entry
	Waived  []string
	// NeedMembers lists the faults that were not tried because the cluster has one member. Unasked lists the optional faults that
	// Options.With could add.
	NeedMembers, Unasked []string

	skippedFaults Tally // the skipped runs with a fault in their plan
}

// Failure is a run that has failed or was excused.
type Failure struct {
	Name    string
	Faults  int
	Excused bool
	// Group is nil if the search has not grouped the failure, as when the run was excused, or ended the search with FirstFailure.
	Group *chaos.Failure
	// Problem is how the run broke a promise. It is zero outside package contract, and if the run has failed t directly.
	Problem chaos.Problem
	// Again is the command that repeats the run. Story is the text to print: the run's number, its events, and that command.
	Again, Story string
}

// Violation is a failure of one promise that was found during a run of another, and did not end that run.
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
	// Advice says how to remove the limit. A limit with advice fails the test.
	Advice string
	// NeedsStrict means that the limit fails the test only with Options.Strict.
	NeedsStrict bool
}

// in returns the limit with its text extended by the number of runs that had it, and an example.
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

// HasAdvice reports whether all has advice of the same kind, which the first line determines.
func HasAdvice(all []string, advice string) bool {
	kind, _, _ := strings.Cut(advice, "\n")
	return slices.ContainsFunc(all, func(other string) bool { return strings.HasPrefix(other, kind) })
}

// checkFaults sets Err if every run with a fault was skipped.
func (r *Report) checkFaults() {
	if r.Err == nil && r.skippedFaults.Runs > 0 && r.Faulted+len(r.Failures) == 0 {
		r.Err = fmt.Errorf("every run with a fault was skipped: remove the cause, or set Options.NoFaults\nthe first was %s",
			r.skippedFaults.Example)
	}
}

// Failed returns the number of failed runs, not counting those with the status Excused.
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

// Shortfalls returns the reasons to fail a test even if no run has failed: the search has run out of time, or has a limit with advice.
// strict is the value of Options.Strict.
func (r Report) Shortfalls(strict bool) (lines []string) {
	for _, l := range r.Limits {
		if l.Advice != "" && (strict || !l.NeedsStrict) {
			lines = append(lines, fmt.Sprintf("etcdtest: %s: %s", l.Text, l.Advice))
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

// neededWithout returns the value of Options.Without that accepts all failures: its present entries, followed by those of the failed
// groups, without duplicates.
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
