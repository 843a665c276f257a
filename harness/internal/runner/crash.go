package runner

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"strings"

	requirement "github.com/stormwatch/stormwatch/harness/internal/run"
	"github.com/stormwatch/stormwatch/harness/internal/shown"
)

// noCrash is the requirement that a manager violates by ending its run's process. The record is lost, so no other check can run.
var noCrash = requirement.NoCrash.String()

// crashError says how the manager ended the process of its run.
type crashError struct{ how string }

func (e *crashError) Error() string { return e.how }

// withLabels makes the Go runtime print the labels of a goroutine that ends the process. Every goroutine that a manager starts has the
// label "stormwatch", except for timer callbacks.
const withLabels = "GODEBUG=tracebacklabels=1,"

var (
	death = regexp.MustCompile(`(?ms)^((?:panic|fatal error): [^\n]*).*?\n\ngoroutine [^\n]*\[running([^\n]*)\]:\n(.*?)(?:\n\n|\z)`)
	frame = regexp.MustCompile(`(?m)^(?:created by )?(.+?)(?:\([^()]*\)| in goroutine \d+)?\n\t(.+:\d+)`)
	// ofRuntime matches a Go runtime function. inHarness matches a stack whose innermost function belongs to the harness, ignoring
	// functions that panic on behalf of their callers.
	ofRuntime = regexp.MustCompile(`^(panic|runtime|internal)\b`)
	// ofModule matches a function outside the standard library.
	ofModule  = regexp.MustCompile(`^(main\.|[^/]*\.[^/]*/)`)
	inHarness = regexp.MustCompile(`\A(?:(?:panic|runtime|internal|sync|reflect)\b.*\n.*\n)*github\.com/stormwatch/stormwatch/harness\b`)
)

// crash returns an error that describes how the manager ended its process, based on the exit status and output. It returns nil if the
// manager was not the cause.
func crash(process *os.ProcessState, said string) error {
	code := process.ExitCode()
	if code < 0 { // a signal ended it
		return nil
	}
	died := death.FindStringSubmatch(said)
	if code != 2 || died == nil { // a panic gives 2
		said = strings.TrimSpace(said)
		return &crashError{fmt.Sprintf("os.Exit(%d) ended the process; its last output: %s", code,
			shown.Error(said[strings.LastIndex(said, "\n")+1:]))}
	}
	labels, stack := died[2], died[3]
	if inHarness.MatchString(stack) || !strings.Contains(labels, `"stormwatch": `) &&
		!strings.Contains(stack, "\ncreated by time.goFunc\n") {
		return nil
	}
	const most = 3
	var where []string
	named := false // whether the list has a function that the reader can change
	for _, f := range frame.FindAllStringSubmatch(stack, -1) {
		if ofRuntime.MatchString(f[1]) || len(where) == most && (named || !ofModule.MatchString(f[1])) {
			continue
		}
		named = named || ofModule.MatchString(f[1])
		where = append(where[:min(len(where), most-1)], fmt.Sprintf("%s (%s)", path.Base(f[1]), path.Base(f[2])))
	}
	return &crashError{fmt.Sprintf("%s, in %s", shown.Value(died[1]), strings.Join(where, " < "))}
}
