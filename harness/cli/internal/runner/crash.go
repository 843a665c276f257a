package runner

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"strings"

	requirement "github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/internal/format"
)

// noCrash is the requirement that a manager violates by ending its run's process. The record is lost, so no other check can run.
var noCrash = requirement.NoCrash.String()

// crashError says how the manager ended the process of its run.
type crashError struct{ msg string }

func (e *crashError) Error() string { return e.msg }

// tracebackLabelsEnv makes the Go runtime print the labels of a goroutine that ends the process. Every goroutine that a manager starts has
// the label "stormwatch", except for timer callbacks.
const tracebackLabelsEnv = "GODEBUG=tracebacklabels=1,"

var (
	crashPattern = regexp.MustCompile(`(?ms)^((?:panic|fatal error): [^\n]*).*?\n\ngoroutine [^\n]*\[running([^\n]*)\]:\n(.*?)(?:\n\n|\z)`)
	dumpPattern  = regexp.MustCompile(`(?m)^goroutine \d+ .*\]:$`)
	framePattern = regexp.MustCompile(`(?m)^(?:created by )?(.+?)(?:\([^()]*\)| in goroutine \d+)?\n\t(.+:\d+)`)
	// runtimeFunc matches a Go runtime function. harnessStack matches a stack whose innermost function belongs to the harness, ignoring
	// functions that panic on behalf of their callers.
	runtimeFunc = regexp.MustCompile(`^(panic|runtime|internal)\b`)
	// moduleFunc matches a function outside the standard library.
	moduleFunc   = regexp.MustCompile(`^(main\.|[^/]*\.[^/]*/)`)
	harnessStack = regexp.MustCompile(`\A(?:(?:panic|runtime|internal|sync|reflect)\b.*\n.*\n)*github\.com/stormwatch/stormwatch/harness\b`)
)

// parseCrash returns an error that describes how the manager ended its process, based on the exit status and output. It returns nil if the
// manager was not the cause.
func parseCrash(process *os.ProcessState, output string) error {
	code := process.ExitCode()
	if code < 0 { // a signal ended it
		return nil
	}
	match := crashPattern.FindStringSubmatch(output)
	if code == 2 && match == nil && dumpPattern.MatchString(output) { // the runtime ended it, for a signal or for lack of resources
		return nil
	}
	if code != 2 || match == nil { // a panic gives 2
		output = strings.TrimSpace(output)
		return &crashError{fmt.Sprintf("os.Exit(%d) ended the process; its last output: %s", code,
			format.Error(output[strings.LastIndex(output, "\n")+1:]))}
	}
	labels, stack := match[2], match[3]
	if harnessStack.MatchString(stack) || !strings.Contains(labels, `"stormwatch": `) &&
		!strings.Contains(stack, "\ncreated by time.goFunc\n") {
		return nil
	}
	const maxFrames = 3
	var where []string
	named := false // whether the list has a function that the reader can change
	for _, f := range framePattern.FindAllStringSubmatch(stack, -1) {
		if runtimeFunc.MatchString(f[1]) || len(where) == maxFrames && (named || !moduleFunc.MatchString(f[1])) {
			continue
		}
		named = named || moduleFunc.MatchString(f[1])
		where = append(where[:min(len(where), maxFrames-1)], fmt.Sprintf("%s (%s)", path.Base(f[1]), path.Base(f[2])))
	}
	return &crashError{fmt.Sprintf("%s, in %s", format.Value(match[1]), strings.Join(where, " < "))}
}
