package contract

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/search"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/explore"
)

// With the flag -v, each subtest prints its whole stories. Without it, Go holds back the log until the test ends, so the stories come at
// the end, and share what is left of maxLines.
const (
	maxLines = 190
	// A finding has frameLines around the rows of its story.
	frameLines = 6
	minRows    = 5
)

// logLines is t.Log without a line of code, which would be one of ours.
func logLines(t *testing.T, text string) {
	fmt.Fprintln(t.Output(), strings.ReplaceAll(text, "\n", "\n    "))
}

// failForGood fails a test for a reason that Options.Known cannot accept.
func (s *suite) failForGood(t *testing.T, reason string) {
	s.hasOtherFailure = true
	logLines(t, reason)
	t.Fail()
}

// concludePromise prints the search of a promise. It fails its subtest if the promise is broken, or the search has covered too little.
func (s *suite) concludePromise(t *testing.T, v verdict, report search.Report) {
	if testing.Verbose() {
		printSearch(t, v, report)
	}
	if v.status == broken {
		t.Fail()
		if len(v.findings) == 0 {
			logLines(t, cmp.Or(v.detail, "its story is with another promise"))
		}
	}

	if report.Err != nil && report.Failed() > 0 {
		logLines(t, "etcdtest: "+report.Err.Error())
	} else if report.Err != nil {
		s.failForGood(t, "etcdtest: "+report.Err.Error())
	}
	if s.Chaos.Strict {
		s.applyStrict(t, v, report)
	}

	isCut := report.End == search.NoStart || report.End == search.Deadline
	if !t.Failed() && (isCut || v.status == waived || v.status == known) {
		logLines(t, cmp.Or(v.detail, string(v.status)))
		t.SkipNow()
	}
}

func (s *suite) applyStrict(t *testing.T, v verdict, report search.Report) {
	switch report.End {
	case search.NoStart:
		if report.Stalled > 0 {
			s.failForGood(t, "contract: nothing was tested: "+v.detail)
		}
	case search.Complete, search.Cut:
		for _, shortfall := range report.Shortfalls(true) {
			s.failForGood(t, shortfall)
		}
	}
}

// printSearch prints the stories, the summary, and the command for each group of failed runs that has no story.
func printSearch(t *testing.T, v verdict, report search.Report) {
	for _, f := range v.findings {
		logLines(t, f.String())
	}
	if report.Runs > 1 || report.End == search.Complete {
		logLines(t, report.Summary())
	}
	for _, f := range report.Failures {
		isSimplest := f.Group != nil && f.Faults == len(f.Group.Plan)
		if isSimplest && !slices.ContainsFunc(v.findings, func(other finding) bool { return other.Name == f.Name }) {
			logLines(t, "for the story of another failure: "+f.Again)
		}
	}
}

// conclude prints the remaining stories, the table, and the line that accepts the failures.
func (s *suite) conclude(t *testing.T) {
	t.Helper()
	all, violations := judgeAll(s.trials)
	table := all.table(s.trials)
	if testing.Verbose() {
		for _, f := range violations {
			logLines(t, f.String())
		}
	} else {
		s.printAbridged(t, all, maxLines-strings.Count(table, "\n"))
	}
	t.Log(table)

	if s.halt == outOfTime {
		s.failForGood(t, "contract: the runs did not end before the test's deadline: raise -timeout")
	}
	if slices.ContainsFunc(all, func(v verdict) bool { return v.status == broken }) {
		t.Fail()
		s.printKnown(t, all)
	}
	for _, v := range all {
		if v.isFixed() && !t.Failed() && !testing.Verbose() { // Go drops the log of such a test
			fmt.Printf("contract: %s has kept %s: %s\n", t.Name(), v.name, removeFromKnown)
		}
	}
}

// printKnown prints the value of Options.Known with which the test passes, if there is one.
func (s *suite) printKnown(t *testing.T, all verdicts) {
	isComplete := s.halt == "" && flag.Lookup("test.failfast").Value.String() != "true"
	names, ok := all.neededKnown()
	if !ok || !isComplete || s.hasOtherFailure {
		return
	}

	advice := "to accept these failures for now, put this into contract.Options"
	if testing.Short() || slices.ContainsFunc(s.trials, func(p trial) bool { return p.unselected }) {
		advice += " (the whole test may find more)"
	}
	logLines(t, fmt.Sprintf("%s:\nKnown: %q,", advice, strings.Join(names, " ")))
}

// printAbridged prints the stories of the broken promises, in what the subtests have left of some lines.
func (s *suite) printAbridged(t *testing.T, all verdicts, lines int) {
	var findings []finding
	isSelected := false
	for i, v := range all {
		isAccepted := func(f finding) bool { return all.statusOf(f.breaks.name) != broken }
		findings = append(findings, slices.DeleteFunc(slices.Clone(v.findings), isAccepted)...)
		if report := s.trials[i].report; report != nil {
			isSelected = isSelected || report.Selected
			lines -= report.Failed() + 2*min(len(report.Failures), 1) // those of its runs, and its own
		}
	}

	for i, f := range findings {
		if !isSelected {
			f = f.abridged(max(lines/(len(findings)-i)-frameLines, minRows))
		}
		text := f.String()
		lines -= strings.Count(text, "\n") + 1
		logLines(t, text)
	}
}

func (f finding) String() string {
	problem := cmp.Or(f.Problem.Text, "the run has failed as shown above")
	return fmt.Sprintf("broken promise %q: %s\n%s%s\nthe usual mistake and its fix: stormwatch explain %s",
		f.breaks.sentence, problem, f.Problem.Stack, f.Story, f.breaks.name)
}

// abridged returns the finding without a stack, and with about that many rows: the last faults, what surrounds them, and the end.
func (f finding) abridged(rows int) finding {
	f.Problem.Stack = ""
	lines := strings.Split(f.Story, "\n")
	if len(lines) <= rows+2 {
		return f
	}

	const mostFaults = 2
	centers := []int{len(lines) - 2} // the last line is the command
	for i, line := range slices.Backward(lines) {
		if strings.Contains(line, "FAULT") && len(centers) <= mostFaults {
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

const removeFromKnown = "if you have fixed it, remove it from Known"

func (all verdicts) table(trials []trial) string {
	var rows, notes []string
	for i, v := range all {
		detail := cmp.Or(v.detail, v.sentence)
		if v.isFixed() {
			detail += ": " + removeFromKnown
		} else if v.listed && v.inexcusable {
			detail += " (Known cannot accept this failure)"
		}
		report := trials[i].results()
		if len(report.Waived) > 0 {
			detail += fmt.Sprintf(" (without %s)", strings.Join(report.Waived, ", "))
		}
		rows = append(rows, fmt.Sprintf("%s\t%s\t%s", v.status, v.name, detail))

		for _, remark := range report.Remarks {
			notes = append(notes, fmt.Sprintf("note\t%s\t%s", remark.Promise, remark.Text))
		}
	}
	slices.Sort(notes)
	return "the promises:\n" + explore.Table(append(rows, slices.Compact(notes)...))
}
