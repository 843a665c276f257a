// Package explain holds the texts that "stormwatch explain" and the manual print. [ScenarioOf] describes a scenario, [Promises] describes
// the properties that the subtests of package contract check, and [ChaosGroups] describes the faults of etcdtest.Chaos.
package explain

import (
	_ "embed"
	"regexp"
	"strings"
)

// Promise describes one property that package contract tests. Name is the name of its subtest.
type Promise struct {
	Name, Summary string
	text          string
}

// pages holds the explanations of all promises. Each begins with a heading "# NAME, NAME: SUMMARY". A line "Code: FUNCTION FUNCTION" is
// replaced by the source of those functions in package snippets, and of everything that they use.
//
//go:embed promises.md
var pages string

var codeRE = regexp.MustCompile(`(?m)^Code: .*`)

// Promises returns the promises of all kinds of component, each once.
func Promises() (all []Promise) {
	for page := range strings.SplitSeq(strings.TrimPrefix(pages, "# "), "\n# ") {
		heading, text, _ := strings.Cut(page, "\n")
		names, summary, _ := strings.Cut(heading, ": ")
		for name := range strings.SplitSeq(names, ", ") {
			all = append(all, Promise{Name: name, Summary: summary, text: strings.TrimSpace(text)})
		}
	}
	return all
}

// PromiseNames returns the names of all promises.
func PromiseNames() (names []string) {
	for _, p := range Promises() {
		names = append(names, p.Name)
	}
	return names
}

// Explanation returns what the promise means, the usual mistake and its fix, in Markdown.
func (p Promise) Explanation() string {
	return codeRE.ReplaceAllStringFunc(p.text, func(line string) string {
		const whole = "A whole cache, registration and election are in `harness/internal/report/explain/snippets` " +
			"in Stormwatch's repository."
		return "```go\n" + codeOf(strings.Fields(line)[1:]) + "\n```\n\n" + whole
	})
}
