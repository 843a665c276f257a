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
	switch { // the health checks of Compose begin with CMD or CMD-SHELL
	case len(words) == 2 && words[0] == "CMD-SHELL":
		return d.joinLines(resolveAlias(items[1])), nil
	case len(words) > 1 && words[0] == "CMD":
		words, items = words[1:], items[1:]
	}
	if len(words) == 0 || len(words) == 1 && strings.Contains(words[0], " ") {
		return "", lineError(n.Line, "%s: want a list with the program and one item per argument, or text; if the text begins with [, %s",
			key, quoteHint)
	}
	isScript := false // an argument after -c is for another shell, which expands it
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

// joinLines returns a command without the backslashes that continue its lines. YAML has turned the line break after them into a space,
// which they would make part of the next argument.
func (d *decoder) joinLines(n *yaml.Node) string {
	value := strings.TrimRight(n.Value, "\n") // a block ends with a line break
	if n.Style&yaml.DoubleQuotedStyle != 0 || n.Line > len(d.lines) {
		return value // in double quotes, YAML joins such lines itself
	}
	source := strings.Join(d.lines[n.Line:], "")
	if first := []rune(d.lines[n.Line-1]); n.Style&(yaml.LiteralStyle|yaml.FoldedStyle) == 0 {
		source = string(first[min(n.Column-1, len(first)):]) + source
	}
	// These styles have no escapes, so the value has the backslashes of the source, in the same order.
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
	// expansion matches what a shell or Compose would replace, and lowerVariable what may also be part of a password.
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
