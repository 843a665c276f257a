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

// HAProxy returns, in plain Markdown, what HAProxy fixes and costs, and the configuration that --haproxy starts.
func HAProxy() string {
	return strings.ReplaceAll(haproxy, "\r\n", "\n") + "\n```text\n" + deploy.HAProxy() + "```"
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
