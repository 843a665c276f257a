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

// parse returns the documents of a text that are not empty. It does not expand aliases.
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
	// errorNoise matches the parts of the parser's error that are not the problem: a line number, and a name that may be a secret.
	errorNoise = regexp.MustCompile(`^yaml: (line \d+: )?| '.*' referenced$`)
	topKey     = regexp.MustCompile(`^\t*([\w-]{1,60}):(\s|$)`)
	tabIndent  = regexp.MustCompile(`^[ -]*\t`)
)

// syntaxError explains the parser's error. The parser often names the line where the enclosing mapping begins, so the faulty line is
// taken to be the last of the fewest lines that have the same problem.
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
	if tabIndent.MatchString(lines[at]) {
		return lineError(at+1, "%sthe line is indented with a tab; YAML needs spaces", key)
	}
	return lineError(at+1, `%s%s; check the indentation, and if the text has ": ", braces or quotes, or begins with a symbol, %s`,
		key, problem(err), quoteHint)
}
