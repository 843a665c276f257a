package config

import (
	"regexp"
	"slices"
	"sort"
	"strings"

	"github.com/stormwatch/stormwatch/internal/text"
)

// blameInvisible returns an error that names an invisible character, if the file does not have the error err without it. Otherwise it
// returns err.
func blameInvisible(content string, err error) error {
	content, _ = toUTF8(content)
	if text.Invisible(content) == "" {
		return err
	}

	lines := slices.Collect(strings.Lines(content))
	curedUpTo := func(i int) bool {
		f := &File{lines: map[string]int{}}
		other := f.decode(text.Visible(strings.Join(lines[:i+1], "")) + strings.Join(lines[i+1:], ""))
		return other == nil || other.Error() != err.Error()
	}
	if !curedUpTo(len(lines) - 1) {
		return err
	}

	at := sort.Search(len(lines)-1, curedUpTo)
	return lineError(at+1, "the line has %s; remove it, or type a plain space instead", text.Invisible(lines[at]))
}

// yamlComment matches a comment, which only a plain space or a tab sets off.
var yamlComment = regexp.MustCompile(`(^|\s)#.*`)

// warnAboutInvisible warns about the invisible characters of a valid file. They stay, since a value may need them.
func (d *decoder) warnAboutInvisible() {
	for i, line := range d.lines {
		if what := text.Invisible(yamlComment.ReplaceAllString(line, "")); what != "" {
			d.warn(i+1, "the line has %s, which YAML takes for text", what)
		}
	}
}
