package config

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// decoder stores YAML values in options.
type decoder struct {
	lines    []string // the lines of the file
	size     int      // the bytes of text decoded so far; an alias counts each time it is used
	warnings []string // each begins with a line number
}

// warn records a warning about a line. The message must not contain a value from the file, which may be a secret.
func (d *decoder) warn(line int, format string, args ...any) {
	if warning := fmt.Sprintf("%d: %s", line, fmt.Sprintf(format, args...)); len(d.warnings) < maxWarnings &&
		!slices.Contains(d.warnings, warning) {
		d.warnings = append(d.warnings, warning)
	}
}

const maxWarnings = 20

const quoteHint = "put the value in single quotes"

// decode stores a value in an option. A key without a value is ignored.
func (d *decoder) decode(o option, n *yaml.Node) (err error) {
	if isNull(n) {
		return nil
	}
	switch v := o.value.(type) {
	case *string:
		if slices.Contains(commandKeys, o.name) {
			*v, err = d.command(o.name, n)
			break
		}
		*v, err = d.text(o.name, n)
		*v = strings.TrimRight(*v, "\n") // a YAML block scalar ends with a line break
		if symbol := unexpanded(*v); symbol != "" && slices.Contains(pathKeys, o.name) {
			d.warn(n.Line, "%s: %s is not expanded here; write a path that starts from this file's folder, or use --%[1]s", o.name, symbol)
		}
	case *bool:
		n = resolveAlias(n)
		if o.name == "restart" && slices.Contains(restartPolicies, n.Value) {
			*v = true
		} else if n.Value == "true" || n.Value == "false" { // accept these words even if they are quoted
			*v = n.Value == "true"
		} else if n.Kind != yaml.ScalarNode || n.Decode(v) != nil {
			return lineError(n.Line, "%s: want true or false", o.name)
		}
	case *time.Duration:
		if *v, err = time.ParseDuration(resolveAlias(n).Value); err != nil || *v < 0 {
			return lineError(n.Line, "%s: want a duration, such as 30s", o.name)
		}
	case *[]string:
		*v, err = d.list(o.name, n)
	case *commaList:
		*v, err = d.list(o.name, n)
		*v = strings.FieldsFunc(strings.Join(*v, ","), func(r rune) bool { return r == ',' || r == ' ' })
	case *map[string]string:
		*v, err = d.mapping(o.name, n)
	}
	return err
}

// restartPolicies are Docker Compose's values for restarting a service. The key restart accepts them as true.
var restartPolicies = []string{"always", "on-failure", "unless-stopped"}

func tooLargeError(line int, key string) error {
	return lineError(line, "%s: the aliases make the file too large: want at most %d MB of text", key, maxSize>>20)
}

// resolveAlias returns the node that an alias refers to, or else n.
func resolveAlias(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func isNull(n *yaml.Node) bool {
	return n.Kind == yaml.ScalarNode && n.Tag == "!!null" && n.Anchor == ""
}

// text returns a scalar as it was typed, even if YAML takes it for a number or a boolean.
func (d *decoder) text(key string, n *yaml.Node) (string, error) {
	line := n.Line
	n = resolveAlias(n)
	d.size += len(n.Value) + 1
	switch {
	case d.size > maxSize:
		return "", tooLargeError(line, key)
	case n.Kind == yaml.MappingNode && n.Style&yaml.FlowStyle != 0:
		return "", lineError(line, "%s: want text, but YAML reads braces as a mapping; %s", key, quoteHint)
	case n.Kind == yaml.MappingNode:
		return "", lineError(line, `%s: want text, but YAML reads ": " as a mapping; %s, or begin several lines with |`, key, quoteHint)
	case n.Kind != yaml.ScalarNode:
		return "", lineError(line, "%s: want text, not a list; if it begins with [, %s", key, quoteHint)
	case n.Style&yaml.TaggedStyle != 0 && n.Tag != "!!str", n.Anchor != "" && n.Value == "":
		return "", lineError(line, "%s: YAML gives a leading ! or & a meaning; %s", key, quoteHint)
	case strings.ContainsRune(n.Value, 0):
		return "", lineError(line, "%s: want text without NUL bytes", key)
	}
	return n.Value, nil
}

// list returns the items of a sequence, or a scalar as the only item.
func (d *decoder) list(key string, n *yaml.Node) (list []string, err error) {
	items := []*yaml.Node{n}
	switch resolveAlias(n).Kind {
	case yaml.SequenceNode:
		items = resolveAlias(n).Content
	case yaml.MappingNode:
		return nil, lineError(n.Line, "%s: want a value as for --%[1]s, or a list of them; if it has braces or a colon, %s", key, quoteHint)
	}
	for _, item := range items {
		value, err := d.text(key, item)
		if err != nil {
			return nil, err
		}
		list = append(list, strings.TrimRight(value, "\n"))
	}
	return list, nil
}

// mapping returns the entries of env or files.
func (d *decoder) mapping(key string, n *yaml.Node) (map[string]string, error) {
	var list []entry
	var err error
	switch n = resolveAlias(n); {
	case n.Kind == yaml.MappingNode:
		list, err = d.entries(n, 0)
	case n.Kind == yaml.SequenceNode && key == "env":
		list, err = d.envEntries(n)
	default:
		err = lineError(n.Line, "%s: want names and values, one NAME: VALUE on each line", key)
	}
	if err != nil {
		return nil, err
	}
	entries, lines := map[string]string{}, map[string]int{}
	for _, e := range list {
		line := e.key.Line
		// In {A: x,y}, YAML reads y as a key without a value. It may be the rest of a secret, so the error must not name it.
		if e.inBraces && isNull(e.value) && e.value.Value == "" {
			return nil, lineError(line, "%s: an entry has no value; want NAME: VALUE, and if it has a comma, %s", key, quoteHint)
		}
		name, err := d.text(key, e.key)
		if err != nil {
			return nil, err
		}
		if name, err = entryNameParsers[key](name); err != nil {
			return nil, lineError(line, "%s: %w", key, err)
		}
		if lines[name] > 0 {
			return nil, lineError(line, "%s: %s is already on line %d", key, name, lines[name])
		}
		lines[name] = line
		if entries[name], err = d.text(key+": "+name, e.value); err != nil {
			return nil, err
		}
		if key == "env" {
			d.warnAboutVariable(name, e.value)
		}
	}
	return entries, nil
}

// entryNameParsers holds a function for each of the mappings env and files. The function validates an entry's name and returns it in
// canonical form.
var entryNameParsers = map[string]func(string) (string, error){"env": parseVariableName, "files": parseFileName}

func parseFileName(name string) (string, error) {
	if !filepath.IsLocal(name) || filepath.Clean(name) == "." || strings.HasSuffix(name, "/") {
		return "", errors.New("want the name of a file inside {dir}, such as app.conf or conf/app.conf")
	}
	if strings.Contains(name, "{dir}") {
		return "", errors.New("names already start from {dir}; want a name such as app.conf")
	}
	return filepath.Clean(name), nil
}
