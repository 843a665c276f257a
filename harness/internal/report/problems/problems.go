// Package problems summarizes the results of several runs for the user. It prints each of the manager's bugs once, with its fix. Begin with
// [All] and [Printer].
package problems

import (
	"cmp"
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

// Problem is one bug of the client.
type Problem = rank.Problem[*harness.Result]

// All returns the problems of the failed runs, the new ones first. All output formats of a command are derived from this list.
func All(results []*harness.Result) []*Problem { return rank.Problems(results, failures) }

// Of returns the new problems of the failed runs, the worst first.
func Of(results []*harness.Result) []*Problem {
	return slices.DeleteFunc(All(results), (*Problem).IsKnown)
}

// failures returns the failed verdicts of a failed run.
func failures(r *harness.Result) []record.Verdict {
	if r.Outcome != record.Failed {
		return nil
	}

	failed := r.Failed()
	for i := range failed {
		failed[i].Known = failed[i].Known || r.Known
	}
	return failed
}

// Printer prints problems. The zero value is right for a manager that is Go code in the same process.
type Printer struct {
	Verbose    bool // the caller prints the evidence too
	Brief      bool // leave out the requests
	Program    bool // the client is a separate process
	HAProxy    bool // the manager ran behind HAProxy
	Controller bool // the manager is a Kubernetes controller
}

// Print names each problem once, with its fix.
func (p Printer) Print(out io.Writer, problems []*Problem) {
	if len(problems) == 0 {
		return
	}
	fmt.Fprintf(out, "\n%s has %s:\n", problems[0].Worst.Manager, format.Plural(len(problems), "problem", "problems"))

	for i, one := range problems {
		d := rank.Describe(one.Verdict)
		// Without a diagnosis the symptom only repeats the evidence, which a verbose caller prints anyway.
		if p.Verbose && one.Verdict.Diagnosis == "" {
			d.Symptom = ""
		}
		if p.Brief {
			d.Requests = ""
		}
		fmt.Fprintf(out, "\n%d. %s\n", i+1, d.Text("   ", effects(one), SeenIn(one)))
	}
	if advice := p.haproxyAdvice(problems); advice != "" {
		fmt.Fprintf(out, "\n%s\n", advice)
	}
}

// PrintMarkdown is like [Printer.Print], but writes Markdown for the summary of a CI job. Evidence and commands become code blocks.
func (p Printer) PrintMarkdown(out io.Writer, problems []*Problem) {
	for i, one := range problems {
		d := rank.Describe(one.Verdict)
		fmt.Fprintf(out, "### %d. %s\n\n", i+1, format.EscapeInline(d.Title))
		switch {
		case d.Symptom == "": // the title already contains the whole symptom
		case one.Verdict.Symptom == "" || len(one.Verdict.Story) > 0:
			fmt.Fprintf(out, "%s\n\n", codeBlock(d.Symptom))
		default:
			fmt.Fprintf(out, "Symptom: %s\n\n", format.EscapeInline(d.Symptom))
		}
		if d.Requests != "" {
			fmt.Fprintf(out, "%s\n\n", codeBlock(d.Requests))
		}
		for _, line := range []string{d.Baseline, effects(one)} {
			if line != "" {
				fmt.Fprintf(out, "%s\n\n", format.EscapeInline(line))
			}
		}
		fmt.Fprintf(out, "%s\n\n", format.EscapeInline(SeenIn(one)))
		if d.Fix != "" {
			fmt.Fprintf(out, "Fix: %s\n\n", format.EscapeInline(d.Fix))
		}
		fmt.Fprintf(out, "%s\n\n", codeBlock(Command(one)))
	}
	if advice := p.haproxyAdvice(problems); advice != "" {
		fmt.Fprintf(out, "%s\n\n", format.EscapeInline(advice))
	}
}

// haproxyAdvice returns advice on which problems HAProxy would fix, and in which runs it would not help. It returns "" if HAProxy would fix
// none, or if the manager is a Kubernetes controller, which does not connect to etcd itself.
func (p Printer) haproxyAdvice(problems []*Problem) string {
	isOther := func(one *Problem) bool { return !diagnosis.AboutFailover(one.Verdict.Diagnosis) }
	failover := slices.DeleteFunc(slices.Clone(problems), isOther)
	if len(failover) == 0 || p.Controller {
		return ""
	}

	names := rank.Names(failover, func(one *Problem) string { return one.Verdict.Diagnosis })
	if p.HAProxy {
		return fmt.Sprintf("HAProxy has not removed %s: stormwatch explain haproxy says where it does not help", names)
	}
	except, helps := rank.HAProxyHelps(failover...)
	if !helps {
		return ""
	}

	advice := "Fix without a code change for " + names + ", in most cases: put HAProxy in front of etcd (stormwatch explain haproxy)"
	if p.Program {
		advice += ". Add --haproxy to test that"
	}
	if len(except) > 0 {
		advice += ".\n  That does not fix: " + Scenarios(except)
	}
	return advice
}

// printDescription is like [rank.Description.Text], but writes Markdown: a paragraph for each line, and a code block for the requests.
func printDescription(out io.Writer, d rank.Description, notes ...string) {
	printParagraphs(out, rank.Description{Title: d.Title, Symptom: d.Symptom}.Text(""))
	if d.Requests != "" {
		fmt.Fprintf(out, "%s\n\n", codeBlock(d.Requests))
	}
	printParagraphs(out, rank.Description{Baseline: d.Baseline, Fix: d.Fix}.Text("", notes...))
}

func printParagraphs(out io.Writer, text string) {
	for line := range strings.SplitSeq(text, "\n") {
		fmt.Fprintf(out, "%s\n\n", format.EscapeInline(line))
	}
}

func codeBlock(text string) string { return "    " + strings.ReplaceAll(text, "\n", "\n    ") }

// Command returns the command that repeats the worst run of a problem.
func Command(p *Problem) string { return cmp.Or(p.Verdict.Again, p.Worst.Again) }

// effects returns a line that names the failures that follow from a problem; empty if there are none.
func effects(p *Problem) string {
	if len(p.Effects) == 0 {
		return ""
	}
	return "Probably follows from it: " + strings.Join(rank.FullNames(p.Effects), ", ")
}

// SeenIn returns a line that names the runs with a problem.
func SeenIn(p *Problem) string {
	if p.Verdict.Trial != "" {
		return fmt.Sprintf("Seen in: %s (try '%s')", Scenarios(p.Runs), p.Verdict.Trial)
	}
	return "Seen in: " + Scenarios(p.Runs)
}

// Scenarios lists the scenario names of runs. It appends the engine to the name of each run whose engine differs from that of the first
// run.
func Scenarios(runs []*harness.Result) string {
	return rank.Names(runs, func(r *harness.Result) string {
		if r.Engine != runs[0].Engine {
			return r.Scenario + " on " + r.Engine
		}
		return r.Scenario
	})
}
