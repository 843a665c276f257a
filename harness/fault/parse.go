package fault

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
)

// Parse reads the expressions that [Fault.String] prints, such as "HangDisk(alpha/leader)". Faults, roles and methods may be in any letter
// case, a delay may be written as "250 ms" or "2 minutes", and commas may separate the members of a group. The error says what is wrong
// with an expression and what is expected.
func Parse(text string) (Fault, error) {
	text = strings.TrimSpace(text)
	name, rest, opened := strings.Cut(text, "(")
	inner, closed := strings.CutSuffix(rest, ")")
	name, surplus, _ := strings.Cut(name, " ")
	k, err := findKind(name)
	if err != nil {
		return Fault{}, err
	}
	if !opened || !closed || strings.TrimSpace(surplus) != "" {
		return Fault{}, fmt.Errorf("fault %q: want %s", text, k.usage())
	}
	if k.target() == Between {
		inner = groupPattern.ReplaceAllStringFunc(inner, func(group string) string { return strings.ReplaceAll(group, ",", " ") })
	}
	words := split(inner)
	if len(words) != len(k.params) {
		return Fault{}, fmt.Errorf("fault %q has %s: want %s", text, formatArgCount(len(words)), k.usage())
	}
	f := Fault{kind: k}
	for i, p := range k.params {
		if err := p.parse(words[i], &f.args); err != nil {
			return Fault{}, fmt.Errorf("fault %q: %w", text, withUsage(err, p))
		}
	}
	if isMemberPath(f.args.path) {
		if err := checkMemberPath(f.args); err != nil {
			return Fault{}, fmt.Errorf("fault %q: %w", text, err)
		}
	}
	return f, nil
}

// groupPattern matches a group of members.
var groupPattern = regexp.MustCompile(`\[[^][]*\]`)

// withUsage appends the parameter's expected format to an error, unless the error already describes it.
func withUsage(err error, p parameter) error {
	if strings.Contains(err.Error(), " want ") {
		return err
	}
	return fmt.Errorf("%w; want %s", err, p.usage())
}

// formatArgCount formats a number of arguments.
func formatArgCount(arguments int) string {
	if arguments == 1 {
		return "1 argument"
	}
	return fmt.Sprintf("%d arguments", arguments)
}

// split splits arguments at commas and removes the spaces around them.
func split(text string) []string {
	if strings.TrimSpace(text) == "" {
		return nil
	}
	words := strings.Split(text, ",")
	for i := range words {
		words[i] = strings.TrimSpace(words[i])
	}
	return words
}

func findKind(name string) (*kind, error) {
	for _, k := range faultkind.All {
		if strings.EqualFold(k.Name, name) {
			return registry[k.Name], nil
		}
	}
	return nil, faultkind.Unknown(name)
}

// usage returns a kind's expression with descriptions in place of arguments.
func (k *kind) usage() string {
	words := make([]string, len(k.params))
	for i, p := range k.params {
		words[i] = p.usage()
	}
	return k.Name + "(" + strings.Join(words, ", ") + ")"
}

// Description describes a kind of fault: its name, how its expression is written, and what it does.
type Description struct {
	Name, Usage, About string
	// On is what the fault targets.
	On Where
	// Once means that the fault is over as soon as it has happened. TLS and Auth mean that its cluster needs TLS or authentication.
	Once, TLS, Auth bool
}

// All describes every kind of fault, sorted by name.
func All() []Description {
	list := make([]Description, len(faultkind.All))
	for i, row := range faultkind.All {
		k := registry[row.Name]
		list[i] = Description{k.Name, k.usage(), k.summary, k.target(), k.Is(faultkind.Once), k.Is(faultkind.TLS), k.Is(faultkind.Auth)}
	}
	return list
}
