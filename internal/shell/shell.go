// Package shell formats command lines so that they can be pasted into a shell, and splits them into words. Begin reading at [Line].
package shell

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/stormwatch/stormwatch/internal/format"
)

// failpointsEnv is the environment variable with which failpoints are enabled from outside the program.
const failpointsEnv = "GO_FAILPOINTS"

// Line returns a command line of the given words, each quoted if a shell needs it. If GO_FAILPOINTS is set in this process, the line sets
// it to the same value, since the command would do something else without the same failpoints.
func Line(words ...string) string {
	quoted := make([]string, 0, len(words)+1)
	if enabled := os.Getenv(failpointsEnv); enabled != "" {
		quoted = append(quoted, failpointsEnv+"="+quote(enabled))
	}
	for _, w := range words {
		quoted = append(quoted, Quote(w))
	}
	return strings.Join(quoted, " ")
}

// safeWord matches words that need no quotes in any shell.
var safeWord = regexp.MustCompile(`^[A-Za-z0-9_./:@%+=,-]+$`)

// Quote returns one word of a command line, quoted if a shell needs it.
func Quote(w string) string {
	if safeWord.MatchString(w) {
		return w
	}
	return quote(w)
}

// quote quotes a word. Our output escapes the characters that a terminal would act on, so printf produces those.
func quote(w string) string {
	var quoted strings.Builder
	for len(w) > 0 {
		_, size := utf8.DecodeRuneInString(w)
		switch char := w[:size]; {
		case char == "'":
			quoted.WriteString(`'\''`)
		case format.Text(char) == char:
			quoted.WriteString(char)
		default:
			for _, b := range []byte(char) {
				fmt.Fprintf(&quoted, `'"$(printf '\%03o')"'`, b)
			}
		}
		w = w[size:]
	}

	text := quoted.String()
	if format.Text(text) != text { // an empty quotation breaks up what a CI system would take for a command
		text = strings.NewReplacer("##", "#''#", "::", ":'':").Replace(text)
	}
	return "'" + text + "'"
}
