package config

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
)

// toUTF8 reads the bytes that are not UTF-8 as Windows-1252, which older editors write. line is the first line with such a byte, or zero.
func toUTF8(content string) (converted string, line int) {
	var b strings.Builder
	for i, r := range content {
		if r == utf8.RuneError && !strings.HasPrefix(content[i:], string(utf8.RuneError)) {
			if r = charmap.Windows1252.DecodeByte(content[i]); line == 0 {
				line = 1 + strings.Count(content[:i], "\n")
			}
		}
		b.WriteRune(r)
	}
	return b.String(), line
}

// versionDirective matches the beginning of a file up to the end of its %YAML directive.
var versionDirective = regexp.MustCompile(`\A((?:[ \t]*(?:[#%].*)?\n)*%YAML[ \t]+1\.)2\b`)

// asVersion11 rewrites a %YAML 1.2 directive to 1.1, the only version that the parser accepts. That is safe because the versions differ in
// how they infer the types of values, and this package takes each value's type from its key.
func asVersion11(content string) string { return versionDirective.ReplaceAllString(content, "${1}1") }
