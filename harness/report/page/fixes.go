package page

import (
	"html/template"
	"regexp"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/judge/diagnosis"
)

// fix is a section with the full text of a fix. The reader of a page may not have Stormwatch, so the page cannot refer to its commands.
type fix struct {
	ID, Title string
	Text      template.HTML
}

func fixID(name string) string { return "fix-" + name }

// fixesOf returns the fixes of some problems, and then their remedies.
func fixesOf(problems []problem) (list []fix) {
	offered := map[string]bool{}
	for _, p := range problems {
		for _, r := range p.Remedies {
			offered[r.Name] = true
		}
		if d, ok := diagnosis.Find(p.Name); ok {
			list = append(list, fix{fixID(d.Name), d.String(), toHTML(d.Explanation())})
		}
	}

	for _, name := range diagnosis.SummaryRemedies {
		if offered[name] {
			summary, text := diagnosis.ExplainRemedy(name)
			list = append(list, fix{fixID(name), name + ": " + summary, toHTML(text)})
		}
	}
	return list
}

// toHTML renders the Markdown that explanations use: paragraphs, flat lists, code spans, and one block of code at the end.
func toHTML(markdown string) template.HTML {
	var b strings.Builder
	prose, code, hasCode := strings.Cut(markdown, "\n\n```text\n")
	for block := range strings.SplitSeq(prose, "\n\n") {
		if items, ok := strings.CutPrefix(block, "- "); ok {
			b.WriteString("<ul><li>" + strings.ReplaceAll(inlineHTML(items), "\n- ", "</li>\n<li>") + "</li></ul>\n")
		} else if rest, ok := strings.CutPrefix(block, "Fix: "); ok {
			b.WriteString("<p><strong>Fix:</strong> " + inlineHTML(rest) + "</p>\n")
		} else {
			b.WriteString("<p>" + inlineHTML(block) + "</p>\n")
		}
	}
	if hasCode {
		b.WriteString(`<pre tabindex="0">` + template.HTMLEscapeString(strings.TrimSuffix(code, "```")) + "</pre>\n")
	}
	return template.HTML(b.String())
}

var codeSpan = regexp.MustCompile("`([^`]+)`")

func inlineHTML(text string) string {
	return codeSpan.ReplaceAllString(template.HTMLEscapeString(text), "<code>$1</code>")
}
