package config

import (
	"errors"
	"io"
	"regexp"
	"slices"
	"sort"
	"strings"

	"go.yaml.in/yaml/v3"
)

// parse returns the non-empty YAML documents in content. It does not expand aliases.
func parse(content string) (documents []*yaml.Node, err error) {
	d := yaml.NewDecoder(strings.NewReader(content))
	for {
		document := &yaml.Node{}
		if err := d.Decode(document); errors.Is(err, io.EOF) {
			return documents, nil
		} else if err != nil {
			return nil, err
		}
		if !isNull(document.Content[0]) {
			documents = append(documents, document)
		}
	}
}

var (
	// errorNoise matches the parts of the parser's error message that must be dropped: the line number, which is often wrong, and an
	// anchor's name, which may be a secret.
	errorNoise = regexp.MustCompile(`^yaml: (line \d+: )?| '.*' referenced$`)
	topKey     = regexp.MustCompile(`^\t*([\w-]{1,60}):(\s|$)`)
	tabIndent  = regexp.MustCompile(`^[ -]*\t`)
	// continued matches a line that ends with a backslash, and perhaps a comment.
	continued = regexp.MustCompile(`\\\s*(\s#.*)?\n`)
)

// syntaxError turns the YAML parser's error into one with the right line and some advice. The parser often names the line where the
// enclosing mapping begins. So syntaxError searches for the shortest prefix of the file that gives the same error, and blames its last
// line.
func syntaxError(content string, err error) error {
	problem := func(err error) string { return errorNoise.ReplaceAllString(err.Error(), "") }
	lines := slices.Collect(strings.Lines(content))
	at := sort.Search(len(lines)-1, func(i int) bool {
		_, partial := parse(strings.Join(lines[:i+1], ""))
		return partial != nil && problem(partial) == problem(err)
	})
	key := ""
	for _, line := range lines[:at+1] {
		if found := topKey.FindStringSubmatch(line); found != nil && slices.Contains(Keys(), found[1]) {
			key = found[1] + ": "
		}
	}
	switch problem := problem(err); {
	case strings.HasPrefix(lines[at], "```"):
		return lineError(at+1, "the line is a code fence of Markdown; remove it")
	case strings.Contains(problem, "control characters"):
		return lineError(at+1, "%sthe line has a control character, which may be invisible; remove it", key)
	case strings.Contains(problem, "incompatible YAML"):
		return lineError(at+1, "want %%YAML 1.1 or 1.2, or no such line")
	case strings.HasPrefix(lines[0], "%") && !strings.Contains(content, "\n---"):
		return lineError(1, "want a line with --- after this directive")
	case tabIndent.MatchString(lines[at]):
		return lineError(at+1, "%sthe line is indented with a tab; YAML needs spaces", key)
	case strings.Contains(problem, "unknown anchor"):
		return lineError(at+1, "%sunknown anchor; define &NAME above *NAME, or if the text begins with *, %s", key, quoteHint)
	case strings.Contains(problem, "escape") || strings.Contains(problem, "hexdecimal"):
		return lineError(at+1, "%sin double quotes, YAML gives a backslash a meaning; %s", key, quoteHint)
	case at > 0 && continued.MatchString(lines[at-1]):
		return lineError(at+1, `%sYAML does not continue the line above here; begin the value with |, indent all its lines, and put `+
			"no comment after a backslash", key)
	}
	return lineError(at+1, `%s%s; check the indentation, and if the text has ": ", braces or quotes, or begins with a symbol, %s`,
		key, problem(err), quoteHint)
}
