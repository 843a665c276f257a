package diagnosis

import (
	_ "embed"
	"strings"
)

// explanations has a section "## name" for each diagnosis: the cause, the fix, and the settings by library. It is printed as it is, so its
// lines are wrapped by hand, and it has no links. make docs copies it to the manual.
//
//go:embed explain.md
var explanations string

// Explanation returns the cause and the fix in plain Markdown, with the settings of each library.
func (d Diagnosis) Explanation() string {
	text := "\n" + strings.ReplaceAll(explanations, "\r\n", "\n") // Git may have converted the file
	_, text, _ = strings.Cut(text, "\n## "+d.Name+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	return strings.TrimSpace(text)
}
