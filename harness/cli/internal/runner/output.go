package runner

import (
	"fmt"
	"io"
	"strings"

	"github.com/stormwatch/stormwatch/internal/proc"
)

// maxOutput is how many bytes of a child's output are kept. Half of it is plenty for a crash's message and the stack of the goroutine that
// crashed, which the runtime prints first.
const maxOutput = 1 << 20

// childOutput keeps the part of a child's output that can explain its death: the beginning of the output, or of its last crash, and the
// last line. A manager may print gigabytes, which must not stay in memory. Only whole lines are dropped, because a secret that has lost its
// beginning could not be recognized and hidden.
type childOutput struct {
	io.Writer
	kept strings.Builder
	last string // the last line that is not blank, if kept had no room for it
}

func newChildOutput() *childOutput {
	o := new(childOutput)
	o.Writer = proc.NewLineWriter(o.add)
	return o
}

func (o *childOutput) add(line string) {
	if o.kept.Len() > maxOutput/2 && beginsCrash(line) {
		o.kept.Reset()
		o.last = ""
	}
	if o.kept.Len() < maxOutput {
		fmt.Fprintln(&o.kept, line)
	} else if strings.TrimSpace(line) != "" {
		o.last = line
	}
}

// beginsCrash reports whether a line may be the Go runtime's first about a panic, a fatal error or a signal.
func beginsCrash(line string) bool {
	// The virtual engine prints an endless loop as a fatal error, and then panics with the same text.
	if strings.HasPrefix(line, "panic: "+endlessLoop) {
		return false
	}
	return strings.Contains(line, "panic: ") || strings.Contains(line, "fatal error: ") || strings.HasPrefix(line, "SIG")
}

// finish returns what was kept. The child must have exited.
func (o *childOutput) finish() string {
	fmt.Fprintln(o) // ends the last line
	return o.kept.String() + o.last
}
