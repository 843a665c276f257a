package config

import (
	"regexp"
	"slices"
	"sort"
	"strings"

	"github.com/stormwatch/stormwatch/internal/text"
)

// blameInvisible checks whether an invisible character, such as a no-break space, caused the decoding error err. If err goes away without
// such characters, it returns an error that names the character and its line. Otherwise it returns err.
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

// yamlComment matches a YAML comment. The # must begin the line or follow ASCII white space.
var yamlComment = regexp.MustCompile(`(^|\s)#.*`)

// warnAboutInvisible warns about each line of a valid file that has an invisible character. The characters are not removed, since a value
// may need them.
func (d *decoder) warnAboutInvisible() {
	for i, line := range d.lines {
		if what := text.Invisible(yamlComment.ReplaceAllString(line, "")); what != "" {
			d.warn(i+1, "the line has %s, which YAML takes for text", what)
		}
	}
}
