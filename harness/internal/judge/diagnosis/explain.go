package diagnosis

import (
	"embed"
	"regexp"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/deploy"
)

// explanations has a file for each diagnosis: the cause, the fix, and the settings by library. It is printed as it is, so its lines are
// wrapped by hand, and it has no links. make docs copies the files to the manual.
//
//go:embed explain/*.md
var explanations embed.FS

//go:embed haproxy.md
var haproxy string

//go:embed protect.md
var protect string

// ExplainRemedy returns a summary of Protect or HAProxy, and in plain Markdown what it fixes and costs.
func ExplainRemedy(name string) (summary, text string) {
	file := protect
	if name == HAProxy {
		file = haproxy + "\n```text\n" + deploy.HAProxy() + "```"
	}

	title, text, _ := strings.Cut(strings.ReplaceAll(file, "\r\n", "\n"), "\n\n")
	return strings.TrimPrefix(title, "# "+name+": "), strings.TrimSpace(text)
}

// untested matches the libraries whose settings examples/settings does not run.
var untested = regexp.MustCompile(`jetcd|Rust|client-go|controller-runtime`)

// Explanation returns the cause and the fix in plain Markdown, with the settings of each library.
func (d Diagnosis) Explanation() string {
	file, _ := explanations.ReadFile("explain/" + d.Name + ".md")             // a test checks that each exists
	text := strings.TrimSpace(strings.ReplaceAll(string(file), "\r\n", "\n")) // Git may have converted the file
	if names := slices.Compact(slices.Sorted(slices.Values(untested.FindAllString(text, -1)))); len(names) > 0 {
		text += "\n\nTaken from the library's source, and not run: " + strings.Join(names, ", ") + "."
	}
	return text
}
