package subprocess

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/internal/proc"
)

// result is the outcome of one run of a repeated command.
type result struct {
	from, to time.Duration // measured from the start of the run
	// output is the command's standard output, up to proc.MaxOutput bytes. It may contain secrets.
	output string
	// failure describes how the command ended and what it printed, without secrets. It is empty if the command succeeded in time.
	failure string
	// status is the exit status, or -1 if the command did not start or did not exit in time.
	status int
}

// cannotRun reports whether the shell did not find the command, or could not execute it.
func (r result) cannotRun() bool { return r.status == 126 || r.status == 127 }

// repeat runs command with the directory and environment of e until ctx ends. The runs never overlap, and start at least interval apart. It
// calls begin before each run, and passes the result to each, unless ctx ended during the run.
func (p *Program) repeat(ctx context.Context, e Exec, command string, interval time.Duration, begin func(), each func(result)) {
	r := commandRunner{program: p, command: command, dir: e.Dir, env: slices.Concat(p.env, e.variables()), timeout: check.ProbeTimeout}
	defer r.close()
	for ctx.Err() == nil {
		next := time.After(interval)
		if ran := r.run(ctx, begin); ctx.Err() == nil {
			each(ran)
		}
		select {
		case <-next:
		case <-ctx.Done():
		}
	}
}

// commandRunner runs a command that queries a program, any number of times.
type commandRunner struct {
	program      *Program
	command, dir string
	env          []string
	hosts        []string      // hosts that the command must reach without an HTTP proxy
	timeout      time.Duration // of one run
	runner       *proc.Runner  // nil before the first run, and after an error
}

// run runs the command once. begin is called right before.
func (r *commandRunner) run(ctx context.Context, begin func()) result {
	p := r.program
	from := p.Run.Elapsed()
	var ran proc.Result
	var err error
	if r.runner == nil {
		r.runner, err = proc.NewRunner(r.command, r.dir, r.env, r.hosts...)
	}
	if begin(); err == nil {
		answered := p.Run.Recorder.Prompt()
		ran, err = r.runner.Run(ctx, r.timeout)
		// The program may still be working on the request after it has answered, so its traffic counts as prompted for one more heartbeat.
		answered(p.Run.Timing().Heartbeat)
		if err != nil {
			r.runner.Close()
		}
	}
	if err != nil {
		r.runner, ran = nil, proc.Result{Status: -1, Failure: err.Error()}
	}
	return result{from: from, to: p.Run.Elapsed(), output: string(ran.Output), failure: p.failure(ran, r.timeout), status: ran.Status}
}

func (r *commandRunner) close() {
	if r.runner != nil {
		r.runner.Close()
	}
}

// failure describes how a command failed, and quotes the first lines of its output. It returns "" if the command succeeded.
func (p *Program) failure(r proc.Result, timeout time.Duration) string {
	if r.Status == 0 {
		return ""
	}
	how := p.secrets.Hide(r.Failure)
	if r.TimedOut {
		how = fmt.Sprint("no answer within ", timeout)
	}
	lines := strings.SplitAfterN(strings.TrimSpace(fmt.Sprintf("%s\n%s", r.Log, r.Output)), "\n", failureLines+1)
	if printed := strings.Join(lines[:min(len(lines), failureLines)], ""); printed != "" {
		how += ": " + p.excerpt(printed)
	}
	return how
}

// failureLines is how many lines of a failed command's output are kept.
const failureLines = 10

// excerpt returns a command's output on one short line, without secrets.
func (p *Program) excerpt(output string) string {
	return strings.Join(strings.Fields(p.printable(output)), " ")
}
