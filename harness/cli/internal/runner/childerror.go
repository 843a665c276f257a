package runner

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/stormwatch/stormwatch/internal/redact"
)

// outOfMemory matches the fatal error that the Go runtime prints when it cannot allocate memory.
var outOfMemory = regexp.MustCompile(`(?m)^fatal error: .*(out of memory|cannot allocate memory)`)

// childError makes the error for a child that ended without a result, from how the process ended and what it printed.
func childError(waitErr error, output string) error {
	how := "by itself"
	if waitErr != nil {
		how = waitErr.Error()
	}
	if outOfMemory.MatchString(output) {
		return errors.New("the run's process ran out of memory: provide more, lower --workers, or load fewer keys")
	}
	first, rest, _ := strings.Cut(panicText(output), "\n")
	if first == "" {
		return fmt.Errorf("the run's process exited without a result (%s)", how)
	}
	return fmt.Errorf("the run's process died: %s (%s)\n%s", strings.TrimSpace(first), how, strings.TrimSpace(rest))
}

// panicText returns the part of a process's output that says why it died: from the Go runtime's message on, up to a fixed length. If there
// is no such message, it returns the beginning of the output.
func panicText(output string) string {
	output = strings.TrimSpace(output)
	begins := len(output)
	for _, word := range []string{"panic: ", "fatal error: ", "runtime: ", "SIG"} {
		if at := strings.Index("\n"+output, "\n"+word); at >= 0 {
			begins = min(begins, at)
		}
	}
	if begins < len(output) {
		output = output[begins:]
	}
	const maxLen = 1500
	// Redact before the final truncation, which could cut a URL so that its password is no longer recognized.
	output = redact.Hide(output[:min(len(output), 2*maxLen)])
	return output[:min(len(output), maxLen)]
}
