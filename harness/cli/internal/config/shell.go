package config

import (
	"os"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/stormwatch/stormwatch/internal/shell"
)

// commandKeys are the keys whose values a shell runs, and pathKeys those that name a file or a folder.
var (
	commandKeys = []string{"exec", "ask", "probe", "leads", "check", "setup"}
	pathKeys    = []string{"keys", "known", "crds", "kube-apiserver"}
)

// Commands returns the key and the value of each setting that a shell runs.
func (p Program) Commands() (commands [][2]string) {
	for _, o := range p.options() {
		if slices.Contains(commandKeys, o.name) {
			commands = append(commands, [2]string{o.name, *o.value.(*string)})
		}
	}
	return commands
}

// command returns a shell command, from text or from a list of arguments.
func (d *decoder) command(key string, n *yaml.Node) (string, error) {
	if resolveAlias(n).Kind != yaml.SequenceNode {
		_, err := d.text(key, n)
		return d.joinLines(resolveAlias(n)), err
	}
	items := resolveAlias(n).Content
	words := make([]string, len(items))
	for i, item := range items {
		var err error
		if words[i], err = d.text(key, item); err != nil {
			return "", err
		}
	}
	// Accept the syntax of Docker Compose's health checks, which begin with CMD or CMD-SHELL.
	switch {
	case len(words) == 2 && words[0] == "CMD-SHELL":
		return d.joinLines(resolveAlias(items[1])), nil
	case len(words) > 1 && words[0] == "CMD":
		words, items = words[1:], items[1:]
	}
	if len(words) == 0 || len(words) == 1 && strings.Contains(words[0], " ") {
		return "", lineError(n.Line, "%s: want a list with the program and one item per argument, or text; if the text begins with [, %s",
			key, quoteHint)
	}
	// An argument after -c is a script for another shell, which does expand variables, so it needs no warning.
	isScript := false
	for i, word := range words {
		if symbol := unexpanded(word); symbol != "" && !isScript {
			d.warn(items[i].Line, "%s: %s is not expanded in a list; write the command as text, which a shell runs", key, symbol)
		}
		isScript = isScript || scriptFlag.MatchString(word)
		words[i] = shell.Quote(word)
	}
	return strings.Join(words, " "), nil
}

var scriptFlag = regexp.MustCompile(`^-[a-z]*c$`)

// joinLines returns a command without the backslashes that were meant to continue its lines. YAML has already folded the line break after
// each one into a space. The shell would read "\ " as an escaped space, and make it part of the next argument.
func (d *decoder) joinLines(n *yaml.Node) string {
	value := strings.TrimRight(n.Value, "\n") // a YAML block scalar ends with a line break
	if n.Style&yaml.DoubleQuotedStyle != 0 || n.Line > len(d.lines) {
		return value // in double quotes, YAML joins such lines itself
	}
	source := strings.Join(d.lines[n.Line:], "")
	if first := []rune(d.lines[n.Line-1]); n.Style&(yaml.LiteralStyle|yaml.FoldedStyle) == 0 {
		source = string(first[min(n.Column-1, len(first)):]) + source
	}
	// The remaining scalar styles have no escapes, so the nth backslash in the value is the nth backslash in the source.
	parts, typed := strings.Split(value, `\`), strings.Split(source, `\`)
	var joined strings.Builder
	escaped := false
	for i, part := range parts {
		if i > 0 {
			escaped = escaped && parts[i-1] == ""
			endsLine := i < len(typed) && lineEnd.MatchString(typed[i])
			if dangling := strings.HasPrefix(part, " ") || part == "" && i == len(parts)-1; escaped || !endsLine || !dangling {
				joined.WriteByte('\\')
			}
			escaped = !escaped
		}
		joined.WriteString(part)
	}
	return joined.String()
}

var (
	lineEnd = regexp.MustCompile(`^[ \t]*\n`)
	// expansion matches text that a shell or Docker Compose would expand, such as $HOME or ${x}. lowerVariable also matches $name, which
	// could just as well be part of a password, and so counts only if that variable is set.
	expansion     = regexp.MustCompile(`\$([{($]|[A-Z_][A-Z0-9_]*\b)`)
	lowerVariable = regexp.MustCompile(`\$(\w+)`)
	homeFolder    = regexp.MustCompile(`^~$|(^|[:=])~[\w.-]*/`)
)

// unexpanded returns "$" or "~" if text seems to rely on a shell to expand it, and otherwise "".
func unexpanded(text string) string {
	isSet := func(match []string) bool { return os.Getenv(match[1]) != "" }
	switch {
	case expansion.MatchString(text) || slices.ContainsFunc(lowerVariable.FindAllStringSubmatch(text, -1), isSet):
		return "$"
	case homeFolder.MatchString(text):
		return "~"
	}
	return ""
}
