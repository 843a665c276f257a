package text

import (
	"regexp"
	"strings"
)

// escapeSequence matches what a terminal acts on instead of showing it, as ECMA-48 defines it.
var escapeSequence = regexp.MustCompile(`\x1b\[[0-?]*[ -/]*[@-~]` + // colours, cursor movements and erasures
	`|\x1b[\]PX^_][^\a\x1b\n]*(?:\a|\x1b\\)` + // strings, such as a title or the target of a link
	`|\x1b[ -/]*[0-~]` + // all others, such as the choice of a character set
	`|[\x0e\x0f]`) // shifts between character sets, which tput sgr0 prints in screen and tmux

func hasEscapes(text string) bool { return strings.ContainsAny(text, "\x1b\x0e\x0f") }

// Escapes returns the start and the end of each terminal escape sequence in a text.
func Escapes(text string) [][]int {
	if !hasEscapes(text) {
		return nil
	}
	return escapeSequence.FindAllStringIndex(text, -1)
}

// WithoutEscapes returns a text without its terminal escape sequences.
func WithoutEscapes(text string) string {
	if !hasEscapes(text) {
		return text
	}
	return escapeSequence.ReplaceAllString(text, "")
}
