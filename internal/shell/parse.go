package shell

import (
	"regexp"
	"strconv"
	"strings"
)

var (
	// tokenPattern matches a comment, a word with its quotes, or an operator that ends a simple command.
	tokenPattern = regexp.MustCompile(`#.*|(?:'[^']*'|"(?:\\.|[^"\\])*"|\$\([^)]*\)|\\(?s:.)|[<>]&|[^\s;&|()])+|[;&|()\n]`)
	// printedByte matches what Quote inserts into a quotation for a byte that a terminal would act on.
	printedByte = regexp.MustCompile(`'"\$\(printf '\\([0-3][0-7]{2})'\)"'`)
	// quotedPart matches a part of a shell word that is in quotes or escaped, and quotedEscape an escape in double quotes.
	quotedPart   = regexp.MustCompile(`'[^']*'|"(?:\\.|[^"\\])*"|\\.`)
	quotedEscape = regexp.MustCompile("\\\\([$`\"\\\\])")
)

// SimpleCommands splits a shell command at its operators, and each part into words. The words keep their quotes.
func SimpleCommands(line string) [][]string {
	commands := [][]string{nil}
	for _, token := range tokenPattern.FindAllString(line, -1) {
		if last := len(commands) - 1; strings.Contains(";&|()\n", token) || token[0] == '#' {
			commands = append(commands, nil)
		} else {
			commands[last] = append(commands[last], token)
		}
	}
	return commands
}

// Unquote returns a shell word as the program receives it.
func Unquote(word string) string {
	return quotedPart.ReplaceAllStringFunc(withPrintedBytes(word), func(part string) string {
		switch part[0] {
		case '\\':
			return part[1:]
		case '"':
			part = quotedEscape.ReplaceAllString(part, "$1")
		}
		return part[1 : len(part)-1]
	})
}

// withPrintedBytes replaces each call of printf that Quote has inserted with its byte.
func withPrintedBytes(text string) string {
	return printedByte.ReplaceAllStringFunc(text, func(call string) string {
		b, _ := strconv.ParseUint(printedByte.FindStringSubmatch(call)[1], 8, 8) // the pattern matches only octal bytes
		return string([]byte{byte(b)})
	})
}

// Split splits a line of words that were quoted by [Quote].
func Split(line string) (words []string) {
	line = withPrintedBytes(line)
	var word strings.Builder
	quoted, begun := false, false
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case c == '\'':
			quoted, begun = !quoted, true
		case quoted:
			word.WriteByte(c)
		case c == '\\' && i+1 < len(line):
			i++
			word.WriteByte(line[i])
		case c != ' ':
			begun = true
			word.WriteByte(c)
		case begun:
			words, begun = append(words, word.String()), false
			word.Reset()
		}
	}
	if begun {
		words = append(words, word.String())
	}
	return words
}
