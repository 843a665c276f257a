package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/terminal"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/report/problems"
	"github.com/stormwatch/stormwatch/internal/format"
)

// Under GitHub Actions, a command also reports its results in GitHub's user interface. No flag is needed for that:
//
//	the error of the command ──► ::error, ::warning   ──► annotations of the workflow run
//	its problems and table   ──► GITHUB_STEP_SUMMARY  ──► the summary of the job

// onGitHub reports whether GitHub Actions runs the command.
func onGitHub() bool { return os.Getenv("GITHUB_ACTIONS") == "true" }

// finding is an error that the command has already printed, with the title and text of its annotation. It wraps errFailed, errUsage or
// errNotJudged.
type finding struct {
	error
	title, text string
}

func (f finding) Unwrap() error { return f.error }

// findingOf returns the error, with its GitHub annotation, for a run that was skipped or not judged.
func findingOf(r *harness.Result) finding {
	text := withRerunCommand(terminal.OutcomeText(r.Outcome)+": "+r.Cause, r.Again)
	if r.Usage {
		return finding{errUsage, runTitle(r), text}
	}
	return finding{errNotJudged, runTitle(r), text}
}

// problemFinding returns the error, with its GitHub annotation, for a problem. The annotation's title is the diagnosis, or the name of the
// worst run if there is no diagnosis.
func problemFinding(p *problem) finding {
	d := rank.Describe(p.Verdict)
	title := d.Title
	if p.Verdict.Diagnosis == "" {
		title = runTitle(p.Worst)
		d.Symptom = p.Verdict.Check + ": " + cmp.Or(p.Verdict.Symptom, p.Verdict.Evidence)
	}
	d.Title, d.Requests = "", ""
	return finding{errFailed, title, withRerunCommand(d.Text("  ", problems.SeenIn(p)), problems.Command(p))}
}

func runTitle(r *harness.Result) string {
	return fmt.Sprintf("%s on %s with %s", r.Scenario, r.Engine, format.Manager(r.Manager))
}

// withRerunCommand appends the command that repeats a run, if there is one.
func withRerunCommand(text, again string) string {
	if again == "" {
		return text
	}
	return text + "\n  again: " + again
}

// findings returns the findings inside an error, in order.
func findings(err error) []finding {
	switch err := err.(type) {
	case finding:
		return []finding{err}
	case interface{ Unwrap() []error }:
		return slices.Concat(mapSlice(err.Unwrap(), findings)...)
	}
	return nil
}

// maxAnnotations is how many annotations of a kind GitHub shows for a step.
const maxAnnotations = 10

// annotate prints a command's findings and other errors as annotations: failures as errors, and runs that were not judged as warnings.
func annotate(out io.Writer, err error, text string) {
	if !onGitHub() {
		return
	}
	printed := map[string]int{}
	one := func(kind, title, text string) {
		if printed[kind]++; printed[kind] <= maxAnnotations {
			fmt.Fprintf(out, "::%s title=%s::%s\n", kind, escapeProperty(format.Text(title)), escapeMessage(format.Text(text)))
		}
	}
	if text != "" {
		kind := "error"
		if errors.As(err, new(incompleteError)) {
			kind = "warning"
		}
		one(kind, programName(), text)
	}
	for _, f := range findings(err) {
		kind := "warning"
		if errors.Is(f, errFailed) {
			kind = "error"
		}
		one(kind, f.title, f.text)
	}
}

// These functions escape the characters that would end the message or a property of a GitHub workflow command.
var (
	escapeMessage  = strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A").Replace
	escapeProperty = strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A", ":", "%3A", ",", "%2C").Replace
)

// withParagraph adds a last paragraph to a job summary, unless its text is empty.
func withParagraph(write func(markdown io.Writer), text string) func(io.Writer) {
	return func(markdown io.Writer) {
		write(markdown)
		if text != "" {
			fmt.Fprintf(markdown, "\n%s\n", format.EscapeInline(text))
		}
	}
}

// withReason adds a last paragraph that says why a command is not judged, unless incomplete is nil.
func withReason(write func(markdown io.Writer), incomplete error) func(io.Writer) {
	if incomplete == nil {
		return write
	}
	return withParagraph(write, "Not judged: "+incomplete.Error())
}

// maxJobSummary is how large the job summary of a step may grow, apart from a last sentence. GitHub discards a summary of over 1 MiB.
const maxJobSummary = 1<<20 - 200

// appendJobSummary appends write's output to the job summary. A write error causes a warning, and does not change the verdict.
func appendJobSummary(cmd *cobra.Command, write func(markdown io.Writer)) {
	name := os.Getenv("GITHUB_STEP_SUMMARY")
	if !onGitHub() || name == "" {
		return
	}
	var markdown strings.Builder
	write(terminal.TextWriter{To: &markdown})
	text := markdown.String() + "\n" // so that the next command starts a new paragraph

	room := maxJobSummary
	if info, err := os.Stat(name); err == nil {
		room -= int(info.Size())
	}
	if room < 0 {
		return
	}
	if len(text) > room {
		const notice = "\nThe summary is cut off here, because GitHub limits its size. The log has all results.\n"
		wholeLines := text[:strings.LastIndexByte(text[:room], '\n')+1]
		text = wholeLines + notice
		text += strings.Repeat("\n", max(0, room+1-len(text))) // fill the file, so that nothing follows the notice
	}

	file, err := os.OpenFile(name, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err == nil {
		_, err = file.WriteString(text)
		err = errors.Join(err, file.Close())
	}
	if err != nil {
		message := escapeMessage(format.Text(err.Error()))
		fmt.Fprintf(terminal.Unescaped(cmd.ErrOrStderr()), "::warning title=no job summary::GITHUB_STEP_SUMMARY: %s\n", message)
	}
}
