// Package promise describes the promises of package contract, for the command explain.
package promise

import (
	_ "embed"
	"regexp"
	"strings"
)

// Promise is a promise, by the name of its subtest.
type Promise struct {
	Name, Summary string
	text          string
}

// pages has a heading "# NAME, NAME: SUMMARY" for each text. A line "Code: FUNCTION FUNCTION" stands for those functions of package
// snippets, with all that they use.
//
//go:embed promises.md
var pages string

var codeRE = regexp.MustCompile(`(?m)^Code: .*`)

// All returns the promises of all kinds of component, each once.
func All() (all []Promise) {
	for page := range strings.SplitSeq(strings.TrimPrefix(pages, "# "), "\n# ") {
		heading, text, _ := strings.Cut(page, "\n")
		names, summary, _ := strings.Cut(heading, ": ")
		for name := range strings.SplitSeq(names, ", ") {
			all = append(all, Promise{Name: name, Summary: summary, text: strings.TrimSpace(text)})
		}
	}
	return all
}

// Names returns the names of all promises.
func Names() (names []string) {
	for _, p := range All() {
		names = append(names, p.Name)
	}
	return names
}

// Explanation returns what the promise means, the usual mistake and its fix, in Markdown.
func (p Promise) Explanation() string {
	return codeRE.ReplaceAllStringFunc(p.text, func(line string) string {
		const whole = "A whole cache, registration and election are in `harness/internal/help/promise/snippets` in Stormwatch's repository."
		return "```go\n" + codeOf(strings.Fields(line)[1:]) + "\n```\n\n" + whole
	})
}
