package program

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/guardian"
	"github.com/stormwatch/stormwatch/harness/internal/probes"
)

// commandTimeout is how long one run of a repeated command may take.
const commandTimeout = probes.Timeout

// result is the outcome of one run of a repeated command.
type result struct {
	from, to time.Duration // instants of the run
	// output is its standard output, up to guardian.Longest bytes. It may contain secrets.
	output string
	// failure says how it ended and what it printed, without secrets. Empty: it exited with status 0 in time.
	failure string
	// status is its exit status, or -1 if it did not start or did not exit in time.
	status int
}

// cannotRun reports whether the shell did not find the command, or could not execute it.
func (r result) cannotRun() bool { return r.status == 126 || r.status == 127 }

// repeat runs a command of e, whose placeholders are filled in, until ctx ends. Runs never overlap, and start at least an interval apart.
// each receives every result, except that of a run which ctx cuts short.
func (p *Program) repeat(ctx context.Context, e Exec, command string, interval time.Duration, each func(result)) {
	for ctx.Err() == nil {
		next := time.After(interval)
		if r := p.runOnce(ctx, e, command); ctx.Err() == nil {
			each(r)
		}
		select {
		case <-next:
		case <-ctx.Done():
		}
	}
}

// runOnce runs a command in the program's folder and environment, and blocks until all of its processes are gone.
func (p *Program) runOnce(ctx context.Context, e Exec, command string) result {
	var (
		output  strings.Builder
		mu      sync.Mutex // guards printed
		printed []string   // its first lines, of both streams
	)
	r := result{from: p.Run.Elapsed(), status: -1}
	process, err := guardian.Start(guardian.Options{
		Command: "exec </dev/null; " + command, Dir: e.Dir, Env: slices.Concat(p.environment(), e.variables()),
		Output: func(string) {}, Log: func(string) {},
		Read: func(b []byte) { output.Write(b[:min(len(b), guardian.Longest-output.Len())]) },
		Copy: func(line string) {
			mu.Lock()
			defer mu.Unlock()
			if len(printed) < failureLines && strings.TrimSpace(line) != "" {
				printed = append(printed, line)
			}
		},
	})
	if err != nil {
		r.to, r.failure = p.Run.Elapsed(), p.secrets.Hide(err.Error())
		return r
	}
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, process.Kill)
	process.Await()
	inTime := stop()
	r.to = p.Run.Elapsed()
	process.Kill()

	r.output = output.String()
	if !inTime {
		r.failure = fmt.Sprint("no answer within ", commandTimeout)
	} else if r.status = process.Status(); r.status != 0 {
		r.failure = process.How()
	}
	if r.failure != "" && len(printed) > 0 {
		r.failure += ": " + p.excerpt(strings.Join(printed, "\n"))
	}
	return r
}

// failureLines is how many lines of a failed command's output are kept.
const failureLines = 10

// excerpt returns a command's output as it may be shown, on one short line.
func (p *Program) excerpt(output string) string {
	return strings.Join(strings.Fields(p.printable(output)), " ")
}
