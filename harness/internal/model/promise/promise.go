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

var (
	// pages has a heading "# NAME, NAME: SUMMARY" for each text. A line "Code: FUNCTION FUNCTION" stands for those functions of fixes.
	//
	//go:embed promises.md
	pages string
	//go:embed fixes/fixes.go
	fixes string
)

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
		var functions []string
		for _, name := range strings.Fields(line)[1:] {
			functions = append(functions, sourceOf(name))
		}
		const rest = "The rest of this code is in `harness/internal/model/promise/fixes` in Stormwatch's repository."
		return "```go\n" + strings.Join(functions, "\n") + "```\n\n" + rest
	})
}

// sourceOf returns a function of fixes with its comment, or "".
func sourceOf(name string) string {
	return regexp.MustCompile(`(?ms)^// ` + name + ` .*?^}\n`).FindString(fixes)
}
