package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/replay"
)

// Each run gets its own process, started from this binary or a replay build of it, for three reasons: a run in virtual time needs a
// *testing.T, an exact replay needs a fresh process, and a panic in etcd kills its process. Where speed matters more, one process executes
// several runs. The child reads its orders from a file and the keys of --keys from standard input, and answers through a pipe.

// childOrder is the environment variable that names the file of the orders. A process in which it is set is a child.
const childOrder = replay.ChildOrder

// orderFile is that file in the child's working directory. An order may be larger than a variable or an argument: a schedule can have
// thousands of steps.
const orderFile = "order.json"

// childPipe is the file descriptor to which the child writes its answers: the first after the three standard ones.
const childPipe = 3

// endTimeout is how long a child may take to end after SIGTERM. Then it is killed.
const endTimeout = 10 * time.Second

// signalTimeout is how long a signal to this process may take to cancel the context of its runs.
const signalTimeout = 5 * time.Second

// mostSpoilt is how many times a run is retried after a machine stall, as in [harness.Repeat].
const mostSpoilt = 2

// errInterrupted means that the user, or the end of a search, stopped a run before it had a result.
var errInterrupted = errors.New("interrupted")

// overdueError is the context's cancellation cause when a run exceeds its time limit. The child is asked for a goroutine dump before it is
// killed.
type overdueError struct{ limit time.Duration }

func (e *overdueError) Error() string { return fmt.Sprintf("no result after %s", e.limit) }

// worker executes runs in child processes.
type worker struct {
	catalogue Catalogue
	// binary is the children's executable, a build of the same program; see replayBinary. Empty: this process's executable.
	binary string
}

// replays reports whether a seed replays exactly in the children.
func (w worker) replays() bool { return w.binary != "" || replay.Built() }

// run executes one run in a new child and waits for it to exit. If the run could not be completed, the result is "not judged".
func (w worker) run(ctx context.Context, o order) *harness.Result {
	return w.do(ctx, []order{o}, func(string) {})[0]
}

// do executes orders in sequence and returns a result for each. They share one child, since a process costs about a third of a brief run.
// After a run that could not be judged, a new child takes over, so that one run cannot harm the next. If a child dies, its current run is
// retried alone in a new child, unless it timed out. A run spoilt by a machine stall is retried too. tell reports these stalls, and what a
// run is waiting for.
func (w worker) do(ctx context.Context, orders []order, tell func(what string)) []*harness.Result {
	results := make([]*harness.Result, 0, len(orders))
	alone, stalls := false, 0
	for len(results) < len(orders) {
		left := orders[len(results):]
		if alone {
			left = left[:1]
		}
		began := time.Now()
		got, err := w.child(ctx, left, tell)
		if n := len(got); n > 0 && spoilt(got[n-1]) && stalls < mostSpoilt && ctx.Err() == nil {
			results = append(results, got[:n-1]...)
			stalls++
			tell(fmt.Sprintf("is run again: %v", got[n-1].Stalled))
			continue
		}
		stalls = 0
		results = append(results, got...)
		_, late := errors.AsType[*overdueError](err)
		if late && w.binary != "" {
			err = cmp.Or(w.looped(ctx, left[len(got)]), err)
		}
		if late || len(got) == 0 && (len(left) == 1 || errors.Is(err, errInterrupted)) {
			r := orders[len(results)].without(err)
			r.Wall = time.Since(began)
			results = append(results, r)
			alone = false
			continue
		}
		alone = len(got) == 0
	}
	return results
}

// spoilt reports whether a run could not be judged because the machine stalled.
func spoilt(r *harness.Result) bool {
	return r.Stalled != nil && r.Outcome == record.NotJudged && !r.Usage
}

// looped returns an error that describes the manager's busy loop, or nil if it has none. It is for runs that timed out in a replay build,
// which has no preemption and cannot detect a loop, so it repeats the run in this build.
func (w worker) looped(ctx context.Context, o order) error {
	o.Limit = time.Minute // a loop shows after seconds of CPU time
	_, err := worker{catalogue: w.catalogue}.child(ctx, []order{o}, func(string) {})
	if _, crashed := errors.AsType[*crashError](err); crashed {
		return err
	}
	return nil
}

// child executes orders in one child process and waits for it to exit. It returns the results up to the first run that could not be judged.
// If a result is missing, the error's first line says why. Each run's [order.Limit] counts from the previous result.
func (w worker) child(ctx context.Context, orders []order, tell func(what string)) (results []*harness.Result, err error) {
	if ctx.Err() != nil {
		return nil, cmp.Or(overdue(ctx), errInterrupted)
	}
	e, err := findEngine(orders[0].Engine)
	if err != nil {
		return nil, err
	}
	limit := cmp.Or(orders[0].Limit, orders[0].Story.limit(e)+w.catalogue.keys.fillTime())
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	late := time.AfterFunc(limit, func() { cancel(&overdueError{limit}) })
	defer late.Stop()
	// The parent owns the directory, so that it is removed even if the child dies.
	dir, release, err := harness.MakeDir(w.catalogue.keys.dataDir(e.name, e.dir()))
	if err != nil {
		return nil, err
	}
	defer func() { _ = release() }() // the next run sweeps up any leftovers
	if isProgram(orders[0].Manager) {
		for i := range orders {
			orders[i].Typed = w.catalogue.typed[orders[i].Manager]
			if orders[i].Dir, err = os.Getwd(); err != nil {
				return nil, err
			}
		}
	}
	text, err := json.Marshal(orders)
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(filepath.Join(dir, orderFile), text, 0o600); err != nil {
		return nil, err
	}
	read, write, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer read.Close()
	var said bytes.Buffer
	cmd, err := w.command(ctx, e, dir, &said)
	if err != nil {
		return nil, errors.Join(err, write.Close())
	}
	cmd.ExtraFiles = []*os.File{write}
	if err := cmd.Start(); err != nil {
		err = errors.Join(fmt.Errorf("start a process for the run: %w", err), write.Close())
		if ctx.Err() != nil { // it ended after the check above
			return nil, cmp.Or(overdue(ctx), errInterrupted)
		}
		return nil, err
	}
	_ = write.Close() // the child has its own copy
	from := gob.NewDecoder(heard{read, func() { late.Reset(limit) }})
	var decoding error
	for len(results) < len(orders) && (len(results) == 0 || results[len(results)-1].Outcome != record.NotJudged) {
		var a answer
		if decoding = from.Decode(&a); decoding != nil {
			break
		}
		if a.Waits != "" {
			tell(fmt.Sprintf("warns: %s (a run may take %v; --limit changes that)", a.Waits, limit))
			continue
		}
		results = append(results, a.Result)
	}
	ended := cmd.Wait()
	switch {
	case decoding == nil:
		return results, nil
	case overdue(ctx) != nil:
		return results, fmt.Errorf("%w\n%s", overdue(ctx), panicText(said.String()))
	case ctx.Err() != nil || endedFromOutside(cmd.ProcessState) && endsSoon(ctx):
		return results, errInterrupted
	}
	if _, err := os.Stat(filepath.Join(dir, orderFile)); errors.Is(err, fs.ErrNotExist) { // the child has begun
		if err := crash(cmd.ProcessState, said.String()); err != nil {
			return results, err
		}
	}
	return results, childError(ended, said.String())
}

// command returns the command for a child that runs an engine in dir. Cancelling ctx stops the child.
func (w worker) command(ctx context.Context, e engine, dir string, said *bytes.Buffer) (*exec.Cmd, error) {
	binary := w.binary
	if binary == "" {
		var err error
		if binary, err = os.Executable(); err != nil {
			return nil, err
		}
	}
	cmd := exec.CommandContext(ctx, binary)
	cmd.Env = os.Environ()
	if e.name == virtualName && w.replays() { // in real time nothing replays, and the child needs the user's variables and processors
		cmd.Env = replay.Environment(cmd.Env)
	}
	cmd.Env = append(cmd.Env, childOrder+"="+orderFile, withLabels+os.Getenv("GODEBUG"))
	// The child gets its directory as its working directory and never by name. The name differs from run to run. In the child's memory it
	// would move other objects to other addresses, and change the order of maps whose keys are pointers: the replay would not be exact.
	cmd.Dir = dir
	// A terminal sends Ctrl-C, and SIGHUP when it is closed, to its whole process group. In its own group the child does not get them;
	// the parent gets them and ends the child.
	cmd.SysProcAttr = ownGroup()
	cmd.Stdout, cmd.Stderr = said, said
	cmd.Stdin = w.catalogue.keys.forChild()
	cmd.Cancel = func() error {
		if overdue(ctx) != nil {
			return cmd.Process.Signal(syscall.SIGQUIT)
		}
		return cmd.Process.Signal(syscall.SIGTERM)
	}
	cmd.WaitDelay = endTimeout
	return cmd, nil
}

// heard reads from a child, and calls then after every read.
type heard struct {
	io.Reader
	then func()
}

func (h heard) Read(b []byte) (int, error) {
	defer h.then()
	return h.Reader.Read(b)
}

// endedFromOutside reports whether a process was killed by SIGINT, SIGTERM or SIGHUP.
func endedFromOutside(process *os.ProcessState) bool {
	status, ok := process.Sys().(syscall.WaitStatus)
	return ok && status.Signaled() &&
		slices.Contains([]os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP}, os.Signal(status.Signal()))
}

// endsSoon reports whether ctx ends within signalTimeout. Right after the fork, a child is briefly in this process's group. A signal to the
// group at that moment kills the child at once, and this process may see the child exit before it sees the signal.
func endsSoon(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return true
	case <-time.After(signalTimeout):
		return false
	}
}

// overdue returns the cause if a context has ended because a run took too long, else nil.
func overdue(ctx context.Context) error {
	var late *overdueError
	if errors.As(context.Cause(ctx), &late) {
		return late
	}
	return nil
}

// childError makes the error for a child that ended without a result, from how the process ended and what it printed.
func childError(ended error, said string) error {
	how := "by itself"
	if ended != nil {
		how = ended.Error()
	}
	first, rest, _ := strings.Cut(panicText(said), "\n")
	if first == "" {
		return fmt.Errorf("the run's process exited without a result (%s)", how)
	}
	return fmt.Errorf("the run's process died: %s (%s)\n%s", strings.TrimSpace(first), how, strings.TrimSpace(rest))
}

// panicText returns the part of a process's output that says why it died: from the Go runtime's message on, up to a fixed length. If there
// is no such message, it returns the beginning of the output.
func panicText(said string) string {
	said = strings.TrimSpace(said)
	begins := len(said)
	for _, word := range []string{"panic: ", "fatal error: ", "runtime: ", "SIG"} {
		if at := strings.Index("\n"+said, "\n"+word); at >= 0 {
			begins = min(begins, at)
		}
	}
	if begins < len(said) {
		said = said[begins:]
	}
	const most = 1500
	return said[:min(len(said), most)]
}
