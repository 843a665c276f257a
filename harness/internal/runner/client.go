package runner

import (
	"regexp"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/command"
	"github.com/stormwatch/stormwatch/harness/internal/config"
)

// Client selects the client under test: a built-in candidate or a program.
type Client struct {
	// Name is the name of a candidate in the catalogue. It is empty for a program.
	Name string `json:",omitempty"`
	// Program includes secrets. It is nil for a built-in candidate.
	Program *config.Program `json:",omitempty"`
}

// ParseClient parses the text of [Client.String]. If a program's flags are invalid, it returns the error and the flags up to there.
func ParseClient(text string) (Client, error) {
	if !strings.HasPrefix(text, "--exec ") {
		return Client{Name: text}, nil
	}
	p, err := config.ParseArgs(command.Words(text))
	return Client{Program: &p}, err
}

// String returns the client as schedules and soak.json name it: a candidate's name, or a program's flags without secrets.
func (c Client) String() string {
	if c.Program == nil {
		return c.Name
	}
	portable := *c.Program
	if IsDescriptorPath(portable.Keys) { // it means nothing to a later command
		portable.Keys = "-"
	}
	words := portable.Args()
	for i, word := range words {
		words[i] = command.Word(word)
	}
	return command.HideFlags(strings.Join(words, " "))
}

// Args returns the flags that select the client, without secrets.
func (c Client) Args() []string {
	if c.Program == nil {
		return []string{"--manager", c.Name}
	}
	return command.Words(c.String())
}

// IsController reports whether the client is a Kubernetes controller.
func (c Client) IsController() bool { return c.Program != nil && c.Program.Kubernetes }

var descriptorPath = regexp.MustCompile(`^/dev/stdin$|^/(dev|proc/\w+)/fd/\d+$`)

// IsDescriptorPath reports whether a path names an open file descriptor, which a shell passes for <(COMMAND).
func IsDescriptorPath(path string) bool { return descriptorPath.MatchString(path) }
