package format

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// These patterns match text that a CI system would execute as a command: ::name at the start of a line, and ##[name] or ##system[name]
// anywhere.
var (
	lineCommand   = regexp.MustCompile(`(?m)^([\t\pZ]*)(::[A-Za-z])`)
	inlineCommand = regexp.MustCompile(`(##[a-z]*)\[`)
)

// Text escapes with a backslash whatever a terminal or a CI system would act on instead of showing it. Tabs and newlines stay.
func Text(text string) string {
	if !utf8.ValidString(text) || strings.ContainsFunc(text, isControl) {
		text = escapeControls(text)
	}
	if strings.Contains(text, "::") {
		text = lineCommand.ReplaceAllString(text, `$1\$2`)
	}
	if strings.Contains(text, "##") {
		text = inlineCommand.ReplaceAllString(text, `$1\[`)
	}
	return text
}

// JSON is like [Text] for encoded JSON. It uses \u escapes, so the decoded value does not change.
func JSON(encoded []byte) []byte {
	return activeInJSON.ReplaceAllFunc(encoded, func(match []byte) []byte {
		last, size := utf8.DecodeLastRune(match)
		return fmt.Appendf(nil, `%s\u%04x`, match[:len(match)-size], last)
	})
}

// activeInJSON matches the CI commands and control characters that a JSON encoder leaves unescaped. The last character of a match is the
// one to escape.
var activeInJSON = regexp.MustCompile(inlineCommand.String() + `|[\x7f-\x9f]`)

func isControl(r rune) bool {
	return r != '\n' && r != '\t' && unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.Is(unicode.Bidi_Control, r)
}

func escapeControls(text string) string {
	var out strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		char := text[:size]
		if isControl(r) || r == utf8.RuneError && size == 1 {
			char = strings.Trim(strconv.Quote(char), `"`)
		}
		out.WriteString(char)
		text = text[size:]
	}
	return out.String()
}
