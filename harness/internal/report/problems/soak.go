package problems

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// The runs of a soak have no names, so each problem is printed with the evidence and the command for one example seed.

// OfSoak is like [All], but takes a shrunk failure as the example of each problem that has one.
func OfSoak(results []*harness.Result) []*Problem {
	all := All(results)
	for _, p := range all {
		PreferShrunk(p, failures)
	}
	return all
}

// PreferShrunk makes the first shrunk failure of p its example, if there is one. In a soak, only a failure with a file has its own command
// to repeat it (Again). The file of an old failure counts too, although it is not shrunk.
func PreferShrunk[T any](p *rank.Problem[T], failures func(T) []record.Verdict) {
	for _, r := range p.Runs {
		for _, v := range failures(r) {
			isSame := v.Check == p.Verdict.Check && rank.Name(v) == rank.Name(p.Verdict)
			// An old problem has only one file, whichever check has found it.
			isSame = isSame || rank.IsExcused(v) && rank.FullName(v) == rank.FullName(p.Verdict)
			isAsUrgent := rank.Status(v) == rank.Status(p.Verdict) && !strings.Contains(v.BaselineNote, rank.LessCertain)
			if v.Again != "" && isSame && isAsUrgent {
				p.Verdict = v
				p.Worst = r
				return
			}
		}
	}
}

// PrintSoak prints an entry for each problem of a soak.
func PrintSoak(out io.Writer, problems []*Problem) {
	isOld := func(p *Problem) bool { return rank.Status(p.Verdict) == rank.Old }
	for i, p := range problems {
		if isOld(p) {
			fmt.Fprintln(out, oldSoakLine(p))
			if p.Verdict.Again != "" {
				fmt.Fprintln(out, "  again:", p.Verdict.Again)
			}
			if !slices.ContainsFunc(problems[i+1:], isOld) {
				fmt.Fprintln(out)
			}
			continue
		}
		title, d, notes := SoakEntry(p)
		fmt.Fprintf(out, "%s: %s\n  %s\n  again: %s\n\n", rank.Status(p.Verdict), title, d.Text("  ", notes...), Command(p))
	}
}

// PrintSoakMarkdown is like [PrintSoak], but writes Markdown for the summary of a CI job.
func PrintSoakMarkdown(out io.Writer, problems []*Problem) {
	for _, p := range problems {
		if rank.Status(p.Verdict) == rank.Old {
			fmt.Fprintf(out, "\n%s\n", format.EscapeInline(oldSoakLine(p)))
			continue
		}
		title, d, notes := SoakEntry(p)
		fmt.Fprintf(out, "\n### %s: %s\n\n", rank.Status(p.Verdict), format.EscapeInline(title))
		printDescription(out, d, notes...)
		fmt.Fprintln(out, codeBlock(Command(p)))
	}
}

func oldSoakLine(p *Problem) string {
	return statusLine(p, fmt.Sprintf("%s, such as seed %d", format.Plural(NumRuns(p), "run", "runs"), p.Worst.Seed))
}

// SoakEntry describes a problem of a soak, without its command. The notes are for [rank.Description.Text].
func SoakEntry(p *Problem) (title string, d rank.Description, notes []string) {
	d = rank.Describe(p.Verdict)
	title = d.Title
	if p.Verdict.Diagnosis == "" {
		title = rank.FullName(p.Verdict)
		d.Symptom = p.Verdict.Symptom
	}

	d.Title = fmt.Sprintf("Seen in %s. With seed %d:", format.Plural(NumRuns(p), "run", "runs"), p.Worst.Seed)
	return title, d, []string{"Evidence: " + p.Verdict.Evidence, effects(p)}
}

// NumRuns returns how many runs have a problem.
func NumRuns(p *Problem) int {
	runs := map[*harness.Result]bool{}
	for _, r := range p.Runs {
		runs[r] = true
	}
	return len(runs)
}
