package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/diagnosis"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// problem is one bug of the client.
type problem = rank.Problem[*harness.Result]

// problemsOf returns the problems of the failed runs that are not known, the worst first.
func problemsOf(results []*harness.Result, known knownFailures) []*problem {
	return rank.Problems(results, func(r *harness.Result) []record.Verdict {
		if r.Outcome != record.Failed || r.Known {
			return nil
		}
		return slices.DeleteFunc(r.Failed(), func(v record.Verdict) bool { return known.lists(r.Scenario, v) })
	})
}

// printProblems names each problem once, with its fix. Those about failover form one block.
func (p printer) printProblems(out io.Writer, problems []*problem) {
	if len(problems) == 0 {
		return
	}
	fmt.Fprintf(out, "\n%s has %s:\n", problems[0].Worst.Manager, format.Plural(len(problems), "problem", "problems"))

	own, failover, consequences := p.splitProblems(problems)
	p.printEach(out, 1, own)
	p.printFailover(out, 1+len(own), failover)
	p.printEach(out, 1+len(own)+len(failover), consequences)

	if !p.verbose {
		fmt.Fprintf(out, "\nDetails: add --verbose, or --report page.html. Again: %s\n", problemCommand(problems[0]))
	}
}

// printEach prints problems one by one, numbered from first.
func (p printer) printEach(out io.Writer, first int, problems []*problem) {
	for i, one := range problems {
		d := rank.Describe(one.Verdict)
		if p.verbose && one.Verdict.Diagnosis == "" { // the evidence follows
			d.Symptom = ""
		}
		fmt.Fprintf(out, "\n%d. %s\n", first+i, d.Text("   ", seenIn(one)))
	}
}

// printFailover prints the problems about failover, numbered from first, and their shared fixes.
func (p printer) printFailover(out io.Writer, first int, failover []*problem) {
	if len(failover) == 0 {
		return
	}

	fmt.Fprintf(out, "\n%s:\n", failoverTitle)
	for i, one := range failover {
		fmt.Fprintf(out, "%d. %s\n", first+i, strings.Join(failoverLines(one), "\n   "))
	}
	fmt.Fprintf(out, "   %s\n", strings.Join(p.failoverFixes(failover), "\n   "))
}

// printProblemsMarkdown is like printProblems, for the summary of a job. Evidence and commands are blocks of code.
func (p printer) printProblemsMarkdown(out io.Writer, problems []*problem) {
	own, failover, consequences := p.splitProblems(problems)
	printEachMarkdown(out, 1, own)
	p.printFailoverMarkdown(out, 1+len(own), failover)
	printEachMarkdown(out, 1+len(own)+len(failover), consequences)
}

func printEachMarkdown(out io.Writer, first int, problems []*problem) {
	for i, one := range problems {
		d := rank.Describe(one.Verdict)
		fmt.Fprintf(out, "### %d. %s\n\n", first+i, format.EscapeInline(d.Title))
		switch {
		case d.Symptom == "": // the title has all of it
		case one.Verdict.Symptom == "":
			fmt.Fprintf(out, "%s\n\n", codeBlock(d.Symptom))
		default:
			fmt.Fprintf(out, "Symptom: %s\n\n", format.EscapeInline(d.Symptom))
		}
		fmt.Fprintf(out, "%s\n\n", format.EscapeInline(seenIn(one)))
		if d.Fix != "" {
			fmt.Fprintf(out, "Fix: %s\n\n", format.EscapeInline(d.Fix))
		}
		fmt.Fprintf(out, "%s\n\n", codeBlock(problemCommand(one)))
	}
}

func (p printer) printFailoverMarkdown(out io.Writer, first int, failover []*problem) {
	if len(failover) == 0 {
		return
	}
	fmt.Fprintf(out, "### %s\n\n", failoverTitle)
	for i, one := range failover {
		fmt.Fprintf(out, "%d. %s\n", first+i, format.EscapeInline(strings.Join(failoverLines(one), ". ")))
	}
	fixes := mapSlice(p.failoverFixes(failover), format.EscapeInline)
	fmt.Fprintf(out, "\n%s\n\n%s\n\n", strings.Join(fixes, "\n\n"), codeBlock(problemCommand(failover[0])))
}

// splitProblems separates the problems about failover from those before and after them. A controller has no connection to etcd, so all are
// its own.
func (p printer) splitProblems(problems []*problem) (own, failover, consequences []*problem) {
	for _, one := range problems {
		switch {
		case diagnosis.AboutFailover(one.Verdict.Diagnosis) && !p.controller:
			failover = append(failover, one)
		case len(failover) == 0:
			own = append(own, one)
		default:
			consequences = append(consequences, one)
		}
	}

	return own, failover, consequences
}

const failoverTitle = "It does not leave a bad member in time"

// failoverLines returns the title of a problem about failover, and the facts of its worst run.
func failoverLines(p *problem) []string {
	d := rank.Describe(p.Verdict)
	title := fmt.Sprintf("%s (%s)", d.Title, scenariosOf(p.Runs))
	facts, _, _ := strings.Cut(d.Symptom, "\n")

	return []string{title, facts}
}

// failoverFixes returns the ways to fix the problems about failover, the cheapest first.
func (p printer) failoverFixes(problems []*problem) []string {
	var names, changes []string
	for _, one := range problems {
		d, _ := diagnosis.Find(one.Verdict.Diagnosis)
		names, changes = append(names, d.Name), append(changes, d.Fix)
	}
	inClient := fmt.Sprintf("Fix in the client: %s (stormwatch explain %s)", strings.Join(changes, "; "), strings.Join(names, " "))
	proxy := "Fix without a code change, in most cases: put HAProxy in front of etcd (stormwatch explain haproxy)"
	switch {
	case p.haproxy:
		proxy = "HAProxy has not removed these: stormwatch explain haproxy says where it does not help"
	case p.program:
		proxy += ". Add --haproxy to test that"
	}
	return []string{proxy, inClient}
}

func codeBlock(text string) string { return "    " + strings.ReplaceAll(text, "\n", "\n    ") }

func seenIn(p *problem) string {
	if p.Verdict.Trial != "" {
		return fmt.Sprintf("Seen in: %s (try '%s')", scenariosOf(p.Runs), p.Verdict.Trial)
	}
	return "Seen in: " + scenariosOf(p.Runs)
}

// scenariosOf lists the scenarios of some runs, with the engine if it is not that of the first.
func scenariosOf(runs []*harness.Result) string {
	return rank.Names(runs, func(r *harness.Result) string {
		if r.Engine != runs[0].Engine {
			return r.Scenario + " on " + r.Engine
		}
		return r.Scenario
	})
}
