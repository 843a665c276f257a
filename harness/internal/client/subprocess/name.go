package subprocess

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/internal/redact"
	"github.com/stormwatch/stormwatch/internal/shell"
)

var (
	// prefixWord matches shell keywords, and commands that only run another.
	prefixWord = regexp.MustCompile(`^(?:while|until|do|done|if|then|elif|else|fi|exec|command|env|nohup|setsid|nice|time|timeout|stdbuf|` +
		`sudo|run)$`)
	// launcher matches interpreters and tools such as docker. Their name is used as the program's name only if no script or image follows.
	launcher = regexp.MustCompile(`^(?:(?:ba|da|z)?sh|python[\d.]*|node|deno|bun|ruby|perl|php|lua|java|dotnet|go|cargo|uv|poetry|bundle|` +
		`npx|docker|podman)$`)
	// valueOption matches the options of launchers whose value is the next word.
	valueOption = regexp.MustCompile(`^(?:-[CWXepv]|-cp|-classpath|--(?:name|network|net|user|env|volume|require|import)|\d?[<>]+)$`)
	// setupCommand matches the commands that prepare for a program, or wait for it.
	setupCommand = regexp.MustCompile(`^(?:cd|export|set|unset|source|\.|:|\[+|test|true|false|for|trap|wait|sleep|exit|echo|printf|cat|` +
		`tee|sed|grep|mkdir|cp|mv|rm|ln|touch|chmod|umask|ulimit|read)$`)
	programWord  = regexp.MustCompile(`^[\pL_][\pL\d_.+-]*$|^\d+[\pL_-][\w.-]*\.[a-z]+$`)
	placeholder  = regexp.MustCompile(`(?:^|[^$])\{[a-z]`)
	quoteRemover = strings.NewReplacer(`'`, "", `"`, "")
)

// NameOf returns the name of the program that a shell command line starts, such as vault or client.py. If the line has several commands,
// NameOf prefers one that uses exec, then one with a placeholder, and then any that [setupCommand] does not match. Among such commands of
// equal rank, the last wins.
func NameOf(line string) (name string) {
	best := -1
	for _, words := range shell.SimpleCommands(line) {
		program, rank := programIn(words), 1
		switch {
		case program == "":
			continue
		case slices.Contains(words, "exec"):
			rank = 3
		case setupCommand.MatchString(program):
			rank = 0
		case slices.ContainsFunc(words, placeholder.MatchString):
			rank = 2
		}
		if rank > best || rank == best && rank > 0 {
			name, best = program, rank
		}
	}
	if name == "" && strings.TrimSpace(line) != "" {
		return "program"
	}
	return name
}

// programIn returns the program that a simple command runs, or "" if it has none.
func programIn(words []string) (program string) {
	for i, word := range words {
		before := words[max(i-1, 0)]
		word = quoteRemover.Replace(word)
		base, _, _ := strings.Cut(path.Base(word), ":") // without an image's tag
		base = base[strings.LastIndexByte(base, ' ')+1:]
		switch {
		case strings.HasSuffix(program, "sh") && before[0] == '-' && strings.HasSuffix(before, "c"):
			return NameOf(strings.Trim(words[i], `'"`))
		case before == "-c", i > 0 && valueOption.MatchString(before):
		case strings.ContainsAny(word, "=<>"), strings.HasPrefix(word, "-"), strings.Contains(word, redact.Hidden):
		case prefixWord.MatchString(base):
		case launcher.MatchString(base):
			program = base
		case programWord.MatchString(base), program == "" && setupCommand.MatchString(word):
			return base
		}
	}
	return program
}
