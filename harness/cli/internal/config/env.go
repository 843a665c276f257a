package config

import (
	"errors"
	"os"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
)

// envEntries converts a YAML list of NAME=VALUE items into entries. It skips an item that is only a name. In Docker Compose such an item
// passes a variable through, and here the program inherits every variable anyway.
func (d *decoder) envEntries(n *yaml.Node) (list []entry, err error) {
	for _, item := range n.Content {
		if mapping := resolveAlias(item); mapping.Kind == yaml.MappingNode {
			return nil, lineError(item.Line, `env: want - NAME=VALUE, or NAME: VALUE without the dash; if the value has ": ", `+
				"put the whole item in single quotes")
		}
		text, err := d.text("env", item)
		if err != nil {
			return nil, err
		}
		scalar := func(value string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Value: value, Line: item.Line} }
		if name, value, ok := strings.Cut(text, "="); ok {
			list = append(list, entry{key: scalar(name), value: scalar(value)})
			// The item may be the rest of a secret that contained a comma, so the warning must not quote it.
		} else if _, set := os.LookupEnv(text); !set {
			d.warn(item.Line, "env: an item has no value, and no such variable is set; want NAME=VALUE, in single quotes if it has a comma")
		}
	}
	return list, nil
}

// warnAboutVariable warns if a user of Docker Compose or a shell would expect the variable to get a different value, as with $HOME.
func (d *decoder) warnAboutVariable(name string, value *yaml.Node) {
	if symbol := unexpanded(resolveAlias(value).Value); symbol != "" {
		d.warn(value.Line, "env: %s: %s is not expanded here; to expand it, set the variable in exec, as in exec: %[1]s=$HOME/x ./shop",
			name, symbol)
	} else if isNull(value) && value.Value == "" && os.Getenv(name) != "" {
		d.warn(value.Line, "env: %s has no value, so it becomes empty; remove the line to pass on your own value", name)
	}
}

var variablePattern = regexp.MustCompile(`^[\w.-]+$`)

func parseVariableName(name string) (string, error) {
	if !variablePattern.MatchString(name) {
		return "", errors.New("want a variable's name of letters, digits and underscores")
	}
	return name, nil
}
