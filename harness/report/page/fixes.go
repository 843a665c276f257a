package page

import (
	"html/template"
	"regexp"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/judge/diagnosis"
)

// fix is a section with the full text of a fix. The reader of a page may not have Stormwatch, so the page cannot refer to its commands.
type fix struct {
	ID, Title string
	Text      template.HTML
}

func fixID(name string) string { return "fix-" + name }

// fixesOf returns the fixes of some problems, each after those of its remedies that are not listed yet.
func fixesOf(problems []problem) (list []fix) {
	for _, p := range problems {
		for _, r := range p.Remedies {
			if !slices.ContainsFunc(list, func(f fix) bool { return f.ID == fixID(r.Name) }) {
				summary, text := diagnosis.ExplainRemedy(r.Name)
				list = append(list, fix{fixID(r.Name), r.Name + ": " + summary, toHTML(text)})
			}
		}
		if d, ok := diagnosis.Find(p.Name); ok {
			list = append(list, fix{fixID(d.Name), d.String(), toHTML(d.Explanation())})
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
