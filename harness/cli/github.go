package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/shown"
	"github.com/stormwatch/stormwatch/harness/record"
)

// In a workflow of GitHub Actions a command also shows its results where people look first, without a flag:
//
//	the error of the command ──► ::error, ::warning   ──► annotations of the workflow run
//	its table                ──► GITHUB_STEP_SUMMARY  ──► the summary of the job

// onGitHub reports whether GitHub Actions runs the command.
func onGitHub() bool { return os.Getenv("GITHUB_ACTIONS") == "true" }

// finding is an error that the command has already printed, with the title and text of its annotation. It wraps errFailed, errUsage or
// errNotJudged.
type finding struct {
	error
	title, text string
}

func (f finding) Unwrap() error { return f.error }

// findingOf returns the finding of a run that did not pass.
func findingOf(r *harness.Result) finding {
	title := fmt.Sprintf("%s on %s with %s", r.Scenario, r.Engine, shown.Manager(r.Manager))
	lines := []string{fmt.Sprintf("%s: %s", r.Outcome, r.Cause)}
	if r.Outcome == record.Failed { // an annotation says that anyway
		lines = nil
		for _, v := range r.Failed() {
			lines = append(lines, v.Oracle+": "+strings.ReplaceAll(v.Evidence, "\n", "\n    "))
		}
	}
	if r.Again != "" {
		lines = append(lines, "again: "+r.Again)
	}
	text := strings.Join(lines, "\n  ")
	switch {
	case r.Outcome == record.Failed:
		return finding{errFailed, title, text}
	case r.Usage:
		return finding{errUsage, title, text}
	}
	return finding{errNotJudged, title, text}
}

// findings returns the findings inside an error, in order.
func findings(err error) []finding {
	switch err := err.(type) {
	case finding:
		return []finding{err}
	case interface{ Unwrap() []error }:
		return slices.Concat(mapped(err.Unwrap(), findings)...)
	}
	return nil
}

// mostAnnotations is how many annotations of a kind GitHub shows for a step.
const mostAnnotations = 10

// annotate prints a command's findings and other errors as annotations: failures as errors, and runs that were not judged as warnings.
func annotate(out io.Writer, err error, text string) {
	if !onGitHub() {
		return
	}
	printed := map[string]int{}
	one := func(kind, title, text string) {
		if printed[kind]++; printed[kind] <= mostAnnotations {
			fmt.Fprintf(out, "::%s title=%s::%s\n", kind, inProperty(shown.Text(title)), inMessage(shown.Text(text)))
		}
	}
	if text != "" {
		kind := "error"
		if errors.As(err, new(unfinished)) {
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

// The characters that end a message or a property.
var (
	inMessage  = strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A").Replace
	inProperty = strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A", ":", "%3A", ",", "%2C").Replace
)

// summarize appends print's output to the job summary. A write error causes a warning, and does not change the verdict.
func summarize(cmd *cobra.Command, print func(markdown io.Writer)) {
	name := os.Getenv("GITHUB_STEP_SUMMARY")
	if !onGitHub() || name == "" {
		return
	}
	file, err := os.OpenFile(name, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err == nil {
		to := &output{to: file}
		print(textWriter{to})
		fmt.Fprintln(to) // so that the next command starts a new paragraph
		err = errors.Join(to.err, file.Close())
	}
	if err != nil {
		message := inMessage(shown.Text(err.Error()))
		fmt.Fprintf(unescaped(cmd.ErrOrStderr()), "::warning title=no job summary::GITHUB_STEP_SUMMARY: %s\n", message)
	}
}

// summarizeResults appends the table of runs to the summary of the job.
func summarizeResults(cmd *cobra.Command, results []*harness.Result, search bool) {
	summarize(cmd, func(markdown io.Writer) {
		fmt.Fprintf(markdown, "## Stormwatch: %s\n\n", counted(results))
		tableOf(results, search).Markdown(markdown)
	})
}
