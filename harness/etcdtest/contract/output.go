package contract

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/search"
)

// A story is the log of a failed run. Stories are printed at the end of the test, when the simplest failure of each promise is known.
// Without the flag -v, they are shortened so that the whole output has about maxLines lines.
const (
	maxLines = 190
	// frameLines is how many lines are printed around the rows of one story.
	frameLines = 6
	minRows    = 5
)

// logLines is like t.Log, but omits the file and line, which would point into this package.
func logLines(t *testing.T, text string) {
	fmt.Fprintln(t.Output(), strings.ReplaceAll(text, "\n", "\n    "))
}

// failForGood fails a test for a reason that Options.Known cannot accept.
func (s *suite) failForGood(t *testing.T, reason string) {
	s.hasOtherFailure = true
	logLines(t, reason)
	t.Fail()
}

// printAdvice prints what to do about runs in which virtual time stopped. It prints each kind of advice once in a test.
func (s *suite) printAdvice(t *testing.T, report search.Report) {
	for _, advice := range report.Advice {
		if !search.HasAdvice(s.advice, advice) {
			s.advice = append(s.advice, advice)
			logLines(t, advice)
		}
	}
}

// concludePromise fails or skips the subtest of promise i, judging only from that promise's runs. The subtest fails if the runs have broken
// a promise, or have covered too little.
func (s *suite) concludePromise(t *testing.T, i int) {
	v := judgePromise(s.trials, i, s.trials[i].findings)
	report := *v.report
	s.printAdvice(t, report)
	if testing.Verbose() {
		s.printSearch(t, v)
	}
	if v.isBroken() {
		t.Fail()
	}

	if report.Err != nil && report.Failed() > 0 {
		logLines(t, "etcdtest: "+report.Err.Error())
	} else if report.Err != nil {
		s.failForGood(t, "etcdtest: "+report.Err.Error())
	}
	s.requireCoverage(t, i)

	isCut := report.End == search.NoStart || report.End == search.Deadline
	isSkipped := report.Selected && report.Skipped.Runs > 0
	hasNoPass := isCut || isSkipped || v.status == blocked || v.status == known
	if hasNoPass && !t.Failed() {
		logLines(t, strings.TrimSpace(string(v.status)+" "+v.detail))
		t.SkipNow()
	}
}

// requireCoverage fails the test if the runs of promise i have tested less than they should. Options.Known cannot accept this. A promise
// that does not apply to the component skips its scripted run, which is no failure unless it is the first promise, which all others need.
func (s *suite) requireCoverage(t *testing.T, i int) {
	report := s.trials[i].report
	isUntested := report.Skipped.Runs > 0 && (report.Stalled > 0 || i == 0)
	switch {
	case report.End == search.Deadline: // conclude fails the whole test
	case report.NeedsSettings:
		s.failForGood(t, "contract: not tested: "+search.SettingsAdvice)
	case isUntested:
		_, why := s.trials[i].withoutFailures()
		s.failForGood(t, "contract: not tested: "+why)
	case report.End == search.Complete, report.End == search.Cut:
		for _, shortfall := range report.Shortfalls(false) {
			s.failForGood(t, shortfall)
		}
	}
}

// printSearch prints the summary of a promise's runs. If the scripted run has failed, it also prints that run's story at once, because no
// later failure can be simpler, and a later run might crash the process.
func (s *suite) printSearch(t *testing.T, v verdict) {
	if !v.searched && len(v.findings) > 0 && v.findings[0].breaks {
		f := v.findings[0]
		f.Failure = v.report.Failures[0]
		s.printStory(t, f)
	}
	if v.report.Runs > 1 || v.report.End == search.Complete {
		logLines(t, v.report.Summary())
	}
}

// printStory prints the whole story of a finding, unless a story has already been printed for the same promise and check.
func (s *suite) printStory(t *testing.T, f finding) {
	isSame := func(other finding) bool { return other.blamed == f.blamed && other.Problem.Check == f.Problem.Check }
	if !slices.ContainsFunc(s.printed, isSame) {
		s.printed = append(s.printed, f)
		logLines(t, f.describe(s.trials[f.blamed].rule))
	}
}

// printWhole prints the stories that have not been printed yet, at full length. For each other group of failed runs, it prints the command
// that repeats its simplest run.
func (s *suite) printWhole(t *testing.T, all verdicts) {
	for _, v := range all {
		for _, f := range v.stories {
			s.printStory(t, f)
		}
		for _, f := range v.results().Failures {
			isSimplest := f.Group != nil && f.Faults == len(f.Group.Plan)
			if isSimplest && !slices.ContainsFunc(s.printed, func(other finding) bool { return other.Again == f.Again }) {
				logLines(t, "for the story of another failure: "+f.Again)
			}
		}
	}
}

// conclude prints the stories of the failed runs, the table of results, and the value of Options.Known that would accept the failures. It
// fails t if a promise is broken.
func (s *suite) conclude(t *testing.T) {
	t.Helper()
	all := judge(s.trials).rows()
	table := all.table(s.notes())
	if testing.Verbose() {
		s.printWhole(t, all)
	} else {
		s.printAbridged(t, all, maxLines-strings.Count(table, "\n"))
	}
	t.Log(table)

	if s.halt == outOfTime {
		s.failForGood(t, "contract: the runs did not end before the test's deadline: raise -timeout")
	}
	if all.failsTest() {
		t.Fail()
		s.printKnown(t)
	}
	for _, v := range all {
		// Without -v, go test drops the log of a passing test, so print this hint to standard output.
		if v.isFixed() && !t.Failed() && !testing.Verbose() {
			fmt.Printf("contract: %s has kept %s: %s\n", t.Name(), v.name, removeFromKnown)
		}
	}
}

// printKnown prints the value of Options.Known with which the test passes, if there is one.
func (s *suite) printKnown(t *testing.T) {
	isComplete := s.halt == "" && flag.Lookup("test.failfast").Value.String() != "true"
	names, ok := neededKnown(s.trials)
	if !ok || !isComplete || s.hasOtherFailure {
		return
	}

	advice := "to accept these failures for now, put this into contract.Options"
	if testing.Short() || slices.ContainsFunc(s.trials, func(p trial) bool { return p.unselected }) {
		advice += " (the whole test may find more)"
	}
	logLines(t, fmt.Sprintf("%s:\nKnown: %q,", advice, strings.Join(names, " ")))
}

// printAbridged prints the stories of the broken promises. It shortens them to fit into the given number of lines, less those that the
// subtests have printed.
func (s *suite) printAbridged(t *testing.T, all verdicts, lines int) {
	var findings []finding
	isSelected := false
	for _, v := range all {
		if v.isBroken() {
			findings = append(findings, v.stories...)
		}
		if report := v.report; report != nil {
			isSelected = isSelected || report.Selected
			// go test prints one line for each failed run, and about two for the promise's own subtest.
			lines -= report.Failed() + 2*min(len(report.Failures), 1)
		}
	}

	for i, f := range findings {
		if !isSelected {
			f = f.abridged(max(lines/(len(findings)-i)-frameLines, minRows))
		}
		text := f.describe(s.trials[f.blamed].rule)
		lines -= strings.Count(text, "\n") + 1
		logLines(t, text)
	}
}

func (f finding) describe(broken rule) string {
	problem := cmp.Or(f.Problem.Text, "the run has failed as shown above")
	return fmt.Sprintf("broken promise %q: %s\n%s%s\nthe usual mistake and its fix: stormwatch explain %s",
		broken.sentence, problem, f.Problem.Stack, f.Story, broken.name)
}

// abridged returns the finding without its stack, and with its story cut to about the given number of rows. It keeps the first row, and the
// rows around the failed check, the last two faults and the end.
func (f finding) abridged(rows int) finding {
	f.Problem.Stack = ""
	lines := strings.Split(f.Story, "\n")
	if len(lines) <= rows+2 {
		return f
	}

	const mostFaults = 2
	centers := []int{len(lines) - 2} // the story's last event; the line after it is the command that repeats the run
	for i, line := range slices.Backward(lines) {
		if strings.Contains(line, "FAULT") && len(centers) <= mostFaults {
			centers = append(centers, i)
		}
	}
	for i, line := range lines {
		if strings.Contains(line, isNotReady) || strings.Contains(line, doesNotWork) {
			centers = append(centers, i)
		}
	}
	shown := map[int]bool{0: true, len(lines) - 1: true}
	for distance := 0; distance == 0 || len(shown) < rows; distance++ {
		for _, center := range centers {
			shown[min(center+distance, len(lines)-1)] = true
			shown[max(center-distance/2, 0)] = true
		}
	}

	var kept []string
	for i, line := range lines {
		if shown[i] {
			kept = append(kept, line)
		} else if shown[i-1] {
			kept = append(kept, "      … (the command below shows these lines)")
		}
	}
	f.Story = strings.Join(kept, "\n")
	return f
}
