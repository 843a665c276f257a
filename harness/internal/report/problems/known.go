package problems

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// KnownProblems returns one line for each problem in the results that is not new. The user has never seen an uncovered problem, so that is
// described in full, in several lines.
func KnownProblems(results []*harness.Result) (lines []string) {
	for _, p := range All(results) {
		switch {
		case rank.Status(p.Verdict) == rank.Uncovered:
			text := rank.Uncovered + ": " + rank.Describe(p.Verdict).Text("   ", effects(p), SeenIn(p), "again: "+Command(p))
			lines = append(lines, strings.Split(text, "\n")...)
		case p.IsKnown():
			lines = append(lines, statusLine(p, Scenarios(p.Runs)))
		}
	}
	return lines
}

// PrintKnownMarkdown writes the text of [KnownProblems] as Markdown.
func PrintKnownMarkdown(out io.Writer, results []*harness.Result) {
	for _, p := range All(results) {
		switch {
		case rank.Status(p.Verdict) == rank.Uncovered:
			d := rank.Describe(p.Verdict)
			d.Title = rank.Uncovered + ": " + d.Title
			printDescription(out, d, effects(p), SeenIn(p), "again: "+Command(p))
		case p.IsKnown():
			printParagraphs(out, statusLine(p, Scenarios(p.Runs)))
		}
	}
}

// statusLine describes a problem that is not new. where names its runs.
func statusLine(p *Problem, where string) string {
	status := rank.Status(p.Verdict)
	line := fmt.Sprintf("%s: %s%s (%s)", status, rank.FullName(p.Verdict), lockDuration(p.Verdict), where)
	if status != rank.Old && status != rank.Known {
		line += ". " + p.Verdict.BaselineNote
	}
	return line
}

// lockDuration returns a phrase that says how long a false claim or a vacancy lasted, because the name of such a problem does not say
// whether it is urgent. It returns "" for any other failure.
func lockDuration(v record.Verdict) string {
	phrase := " for up to " + record.Stamp(time.Duration(v.LastedMs*float64(time.Millisecond)))
	switch v.Ending {
	case rule.NeverEnded:
		return phrase + ", until the end of the run"
	case rule.EndedLate:
		return phrase
	}
	return ""
}

// Untested returns "not tested" lines for the runs and trials that an old or known failure ended early.
func Untested(results []*harness.Result) (lines []string) {
	runs := map[string][]*harness.Result{}
	for _, r := range results {
		if why := rank.Untested(r.Verdicts); why != "" && r.Outcome == record.Failed {
			runs[why] = append(runs[why], r)
		}
		if ends := trialEnds(r); len(ends) > 0 && r.Known {
			lines = append(lines, fmt.Sprintf("not tested: the rest of %s of %s, which “%s” ended",
				format.Plural(len(ends), "trial", "trials"), r.Scenario, strings.Join(rank.FullNames(ends), "”, “")))
		}
	}

	for _, why := range slices.Sorted(maps.Keys(runs)) {
		where := Scenarios(runs[why])
		if n := len(runs[why]); n > 1 && where == runs[why][0].Scenario {
			where = fmt.Sprintf("%d runs", n)
		}
		lines = append(lines, fmt.Sprintf("not tested: the faults of %s, since %s", where, why))
	}
	return lines
}

// trialEnds returns the failure that has ended each trial early.
func trialEnds(r *harness.Result) (ends []record.Verdict) {
	for _, trial := range r.Trials {
		failed := trial.Failed()
		if i := slices.IndexFunc(failed, rank.MayHideFaults); i >= 0 {
			ends = append(ends, failed[i])
		}
	}
	return ends
}

// Undecided returns an error if some failures could not be compared with the baseline. The error lists the --known lines that would accept
// them. Those lines name the candidate, unless it is empty.
func Undecided(results []*harness.Result, candidate string) error {
	lines := map[string]bool{}
	for _, r := range results {
		for _, v := range r.Verdicts {
			switch {
			case v.Baseline != rank.Undecided:
			case v.Rule == rule.Skipped:
				lines[rank.KnownEntry{Scope: r.Scenario, Name: rank.Name(v)}.String()] = true
			case rule.IsDifference(v.Rule):
				lines[rank.Name(v)] = true
			default:
				lines[rank.NarrowestEntry(v).String()] = true
			}
		}
	}

	if len(lines) == 0 {
		return nil
	}
	start := "\n  " + rank.CandidatePrefix(candidate)
	return fmt.Errorf("undecided problems may be new. To accept them in later runs, add these lines to a file for --known:%s%s",
		start, strings.Join(slices.Sorted(maps.Keys(lines)), start))
}

// NothingTested returns an error if problems that the baseline also has ended every run early, so that no regression could have been
// detected.
func NothingTested(results []*harness.Result) error {
	var causes []record.Verdict
	for _, r := range results {
		runs := r.Trials
		if len(runs) == 0 {
			runs = []*harness.Result{r}
		}
		for _, one := range runs {
			ends := slices.DeleteFunc(one.Failed(), func(v record.Verdict) bool { return !rank.MayHideFaults(v) })
			isTested := one.Outcome == record.Passed || one.Outcome == record.Failed && len(ends) == 0
			if isTested {
				return nil
			}
			causes = append(causes, slices.DeleteFunc(ends, func(v record.Verdict) bool { return !rank.IsExcused(v) })...)
		}
	}

	if len(causes) == 0 || len(Of(results)) > 0 {
		return nil
	}
	names := strings.Join(rank.FullNames(causes), "”, “")
	return fmt.Errorf("nothing was tested, since old problems have ended every run early; first fix “%s”", names)
}

// PrintKnownLines prints the --known lines that would accept the new failures in the results, if there are any. The lines name the
// candidate under which their results are listed, unless that name is empty. where names the place to which the user should add them.
//
// If joinOutages is set, the scenarios with a lasting fault count as the one scenario [rank.AnyOutage]. What such a fault does to a client
// depends on the member that each request goes to, and so on the order of goroutines. A line for each scenario would not fit the next run.
func PrintKnownLines(out io.Writer, byCandidate map[string][]*harness.Result, where string, joinOutages bool) {
	var entries []rank.KnownEntry
	var elsewhere []string
	for _, candidate := range slices.Sorted(maps.Keys(byCandidate)) {
		var all []rank.Failure
		var idle rank.KnownList
		for _, r := range byCandidate[candidate] {
			for _, e := range rank.ProposeIdleWatches(r.Verdicts) {
				if !slices.Contains(idle, e) {
					idle = append(idle, e)
				}
			}
			for _, v := range failures(r) {
				failure := rank.Failure{Verdict: v, Scenario: r.Scenario}
				if joinOutages && v.HadOutage {
					failure.Scenario = rank.AnyOutage
				}
				all = append(all, failure)
			}
		}
		for _, e := range append(rank.ProposeKnown(all), idle...) {
			e.Candidate = candidate
			entries = append(entries, e)
		}
		for _, name := range rank.Elsewhere(all) {
			elsewhere = append(elsewhere, rank.CandidatePrefix(candidate)+name)
		}
	}
	if len(entries) == 0 {
		return
	}

	fmt.Fprintln(out)
	if len(elsewhere) > 0 {
		fmt.Fprintf(out, "Already known in another scenario: %s\n", strings.Join(elsewhere, ", "))
	}
	if slices.ContainsFunc(entries, rank.KnownEntry.IsOfScenario) {
		fmt.Fprintln(out, "A line that begins with a scenario accepts its problem only there. For a soak, leave the scenario out.")
	}
	if slices.ContainsFunc(entries, rank.KnownEntry.IsIdleWatch) {
		fmt.Fprintln(out, rank.IdleWatchWarning)
	}
	if slices.ContainsFunc(entries, func(e rank.KnownEntry) bool { return e.Scope == rank.AnyOutage }) {
		fmt.Fprintln(out, rank.AnyOutage+" stands for all scenarios with a lasting fault, because chance decides which of them fail.")
	}
	what := "the new failures"
	if !slices.ContainsFunc(entries, func(e rank.KnownEntry) bool { return !e.IsIdleWatch() }) {
		what = "the idle watches"
	}
	fmt.Fprintf(out, "To accept %s, add these lines to %s:\n", what, where)
	for _, e := range entries {
		fmt.Fprintf(out, "  %s\n", e)
	}
}
