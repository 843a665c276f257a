package page

import (
	"html/template"
	"regexp"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/client/haproxy"
	"github.com/stormwatch/stormwatch/harness/internal/judge/diagnosis"
)

// fix is a section of the page with the full text of a problem's fix. The text is included because the reader may not have Stormwatch
// installed, and so cannot run stormwatch explain.
type fix struct {
	ID, Title string
	Text      template.HTML
}

func fixID(name string) string { return "fix-" + name }

// fixesOf returns the fix for each problem with a diagnosis. It adds the section on HAProxy if that helps with any of the problems.
func fixesOf(problems []problem) (list []fix) {
	for _, p := range problems {
		isListed := slices.ContainsFunc(list, func(f fix) bool { return f.ID == fixID(p.Name) })
		if d, ok := diagnosis.Find(p.Name); ok && !isListed {
			list = append(list, fix{fixID(d.Name), d.String(), toHTML(d.Explanation())})
		}
	}

	if slices.ContainsFunc(problems, func(p problem) bool { return p.HAProxyHelps }) {
		summary, text := haproxy.Explain()
		list = append(list, fix{fixID(diagnosis.HAProxy), diagnosis.HAProxy + ": " + summary, toHTML(text)})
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
