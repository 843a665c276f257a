package soak

import (
	"fmt"
	"io"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/report/problems"
	"github.com/stormwatch/stormwatch/internal/format"
)

// Markdown prints the summary as Markdown, for example for a CI job's summary. It has the same sections as Print, and also begins with the
// counts. It ignores write errors.
func (s *Summary) Markdown(out io.Writer) {
	title := strings.ToUpper(s.title()[:1]) + s.title()[1:]
	counts := format.EscapeInline(s.counts())
	fmt.Fprintf(out, "## %s\n\n%s.\n", format.EscapeInline(title), counts)
	for _, line := range s.Limits {
		fmt.Fprintf(out, "\n%s\n", format.EscapeInline(line))
	}
	problems.PrintSoakMarkdown(out, problems.OfSoak(s.Results()))

	fmt.Fprint(out, "\n### Details\n")
	for _, u := range s.Unjudged {
		fmt.Fprintf(out, "\n%s\n\n%s\n", format.EscapeInline(s.describeUnjudged(u)), codeBlock(u.Again))
	}
	for _, note := range s.notes() {
		fmt.Fprintf(out, "\n%s\n", format.EscapeInline(note))
	}
	for _, a := range append(s.keepAdvice(), s.knownAdvice()...) {
		fmt.Fprintf(out, "\n%s\n\n%s\n", format.EscapeInline(a.text), codeBlock(strings.Join(a.lines, "\n")))
	}

	for _, t := range s.tables() {
		fmt.Fprintln(out)
		t.Markdown(out)
		fmt.Fprintf(out, "\n%s\n", t.legend)
	}
	fmt.Fprintf(out, "\n%s.\n\n### Result\n\n%s.\n", s.speed(), counts)
}

// codeBlock indents text so that Markdown shows it as code.
func codeBlock(text string) string { return "    " + strings.ReplaceAll(text, "\n", "\n    ") }
