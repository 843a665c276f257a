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
func (p Promise) Explanation() string { return withCode(p.text) }

// OwnerWithDeadline returns an election and a lock in Go that stop before their lease can expire, in Markdown.
func OwnerWithDeadline() string {
	return withCode("In Go, `Lead` is an election with such a deadline; call it under `Retry`. `Lock` makes a lock of it.\n" +
		"Neither avoids a hung leader of etcd, which keeps getting a share of their requests. There is then\n" +
		"still at most one owner, but the owner may step down, and a takeover may be slow.\n\n" +
		"Code: Lead Lock")
}

func withCode(text string) string {
	return codeRE.ReplaceAllStringFunc(text, func(line string) string {
		const whole = "A whole cache, registration, election and lock are in `harness/internal/report/explain/snippets`\n" +
			"in Stormwatch's repository."
		return "```go\n" + codeOf(strings.Fields(line)[1:]) + "\n```\n\n" + whole
	})
}
