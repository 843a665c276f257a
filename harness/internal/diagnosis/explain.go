package diagnosis

import (
	"embed"
	"strings"
)

// explanations has a file for each diagnosis: the cause, the fix, and the settings by library. It is printed as it is, so its lines are
// wrapped by hand, and it has no links. make docs copies the files to the manual.
//
//go:embed explain/*.md
var explanations embed.FS

// Explanation returns the cause and the fix in plain Markdown, with the settings of each library.
func (d Diagnosis) Explanation() string {
	text, _ := explanations.ReadFile("explain/" + d.Name + ".md")            // a test checks that each exists
	return strings.TrimSpace(strings.ReplaceAll(string(text), "\r\n", "\n")) // Git may have converted the file
}
