//go:build unix

package proc

import (
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/stormwatch/stormwatch/internal/redact"
)

// This file runs the user's programs, in any language, and makes sure that they leave no processes behind. A guardian process,
// started from the same binary, sits between this process and the program:
//
//	this process ── pipe ──► guardian ──► sh -c COMMAND ──► whatever that starts
//
// The guardian stops everything on request, or when the pipe closes because this process has exited. On Linux it adopts the program's
// orphans, so processes survive only if the guardian is killed too. Elsewhere it finds orphans by their process group, and misses a daemon
// that has left both its parent and its group. Begin reading at [Start]. The guardian's side is in supervise.go.

// Program is a program that was started.
type Program struct {
	process  *Trapped
	commands *os.File       // carries stop requests to the guardian process, as its descriptor 3
	exitPipe *os.File       // the guardian closes the other end, descriptor 4, when the program has ended
	input    io.WriteCloser // the program's standard input
	outputs  [2]*lineWriter
	ended    chan struct{} // closed when the process has ended and its output is copied

	mu sync.Mutex
	// hung is closed when the program's disk recovers; nil while it is not hung.
	hung chan struct{}
	// hangs counts the calls of HangDisk that have not been undone.
	hangs int
}

// Options say what to start.
type Options struct {
	// Command is a command line for the shell, and Dir its working directory.
	Command, Dir string
	// Env holds additional environment variables.
	Env []string
	// Hosts are hosts that the program must reach directly, even if its environment configures a proxy. Loopback addresses always bypass
	// the proxy.
	Hosts []string
	// Output and Log receive its standard output and standard error, line by line, without line endings.
	Output, Log func(line string)
	// Read receives each chunk of standard output before it is split into lines. It may be nil.
	Read func([]byte)
	// Copy receives every line of standard output and standard error, including a last line without a newline. It may be nil.
	Copy func(line string)
}

// Start starts a program.
func Start(o Options) (*Program, error) { return launch(o, programMode) }

func launch(o Options, mode string) (*Program, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	read, write, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer read.Close()
	life, alive, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer alive.Close()
	p := &Program{commands: write, exitPipe: life, outputs: [2]*lineWriter{{onLine: o.Output, onChunk: o.Read}, {onLine: o.Log}}}
	p.outputs[0].onCopy, p.outputs[1].onCopy, p.ended = o.Copy, o.Copy, make(chan struct{})
	cmd := exec.Command(self, o.Command)
	cmd.Dir = o.Dir
	cmd.Env = bypassProxy(slices.Concat(os.Environ(), o.Env, []string{modeEnv + "=" + mode}), o.Hosts)
	cmd.Stdout, cmd.Stderr = p.outputs[0], p.outputs[1]
	cmd.ExtraFiles = []*os.File{read, alive}
	// Start a new session, so that a terminal's signals, such as Ctrl-C, reach only this process.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if p.input, err = cmd.StdinPipe(); err == nil {
		p.process, err = StartTrapped(cmd)
	}
	if err != nil {
		_ = write.Close()
		return nil, fmt.Errorf("start %q: %w", redact.Hide(o.Command), err)
	}
	go p.process.Each(p.handleSync, func() {})
	go func() {
		defer close(p.ended)
		<-p.process.Ended()
		for _, l := range p.outputs {
			l.copyPartial()
		}
	}()
	return p, nil
}

// WriteLine writes a line to the program's standard input.
func (p *Program) WriteLine(line string) error {
	_, err := io.WriteString(p.input, line+"\n")
	return err
}

// CloseInput ends the program's standard input.
func (p *Program) CloseInput() { _ = p.input.Close() } // fails only if it has exited

// PartialLines returns the program's unterminated output lines, shortened and without secrets.
func (p *Program) PartialLines(secrets redact.Secrets) (partial []string) {
	for _, l := range p.outputs {
		if text := l.describePartial(secrets); text != "" {
			partial = append(partial, text)
		}
	}
	return partial
}

// Await blocks until the program itself has ended. Its children may run for a few more seconds.
func (p *Program) Await() { _, _ = p.exitPipe.Read(make([]byte, 1)) }

// Ended is closed when the program has fully stopped.
func (p *Program) Ended() <-chan struct{} { return p.ended }

// ExitStatus blocks until the program has ended, and describes its exit status or signal.
func (p *Program) ExitStatus() string {
	if code := p.process.ExitCode(); code > signalBase && code <= signalBase+lastSignal {
		return fmt.Sprintf("signal: %v", syscall.Signal(code-signalBase))
	}
	return p.process.ExitError().Error()
}

// Succeeded blocks until the program has ended, and reports whether it exited with status 0.
func (p *Program) Succeeded() bool { return p.process.ExitCode() == 0 }

// End sends SIGTERM to the program's process group, and kills any remaining processes after the given time. It blocks until all of them
// have ended.
func (p *Program) End(within time.Duration) {
	p.Resume() // a paused program could not handle SIGTERM
	p.changeHangs(allHangs)
	_, _ = fmt.Fprintln(p.commands, within) // fails only if the guardian has exited
	<-p.Ended()
	_, _ = p.commands.Close(), p.exitPipe.Close()
}

// Kill kills the program at once, and blocks until it has fully stopped.
func (p *Program) Kill() {
	_, _ = p.commands.Close(), p.exitPipe.Close()
	p.changeHangs(allHangs)
	<-p.Ended()
}

// Pause stops all processes of the program, as when its machine is suspended, until Resume.
func (p *Program) Pause() { p.signal(syscall.SIGSTOP) }

// Resume lets the program continue.
func (p *Program) Resume() { p.signal(syscall.SIGCONT) }

// signal sends a signal to all processes of the program, including any started meanwhile.
func (p *Program) signal(s syscall.Signal) {
	done := map[int]bool{}
	for more := true; more; {
		more = false
		for _, one := range programProcesses(p.process.PID()) {
			if !done[one.id] {
				done[one.id], more = true, true
				_ = syscall.Kill(one.id, s) // the process may have ended already
			}
		}
	}
}

// containerEngines are commands that start a container. The container's processes belong to a daemon, and are not their children.
var containerEngines = []string{"docker", "docker-compose", "nerdctl", "podman", "podman-compose"}

// Container returns the container engine that runs the program, or "". In a container, the program gets only signals that can be forwarded.
func (p *Program) Container() string {
	for _, one := range programProcesses(p.process.PID()) {
		if engine := system.name(one.id); slices.Contains(containerEngines, engine) {
			return engine
		}
	}
	return ""
}

// HangDisk sets whether the program's fsync and fdatasync calls block. If it is called with true several times, the calls block until each
// of those is undone. It returns an error if they cannot be intercepted on this system.
func (p *Program) HangDisk(hangs bool) error {
	if !hangs {
		p.changeHangs(-1)
		return nil
	}
	if err := p.process.InterceptErr(); err != nil {
		return err
	}
	p.changeHangs(1)
	return nil
}

// allHangs is the change that ends every hang of the disk.
const allHangs = math.MinInt

// changeHangs changes the number of active hangs of the disk, which never falls below zero. At zero, it releases the blocked calls.
func (p *Program) changeHangs(by int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hangs = max(0, p.hangs+by)
	switch {
	case p.hangs > 0 && p.hung == nil:
		p.hung = make(chan struct{})
	case p.hangs == 0 && p.hung != nil:
		close(p.hung)
		p.hung = nil
	}
}

func (p *Program) handleSync(one Sync) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if hung := p.hung; hung != nil {
		go func() {
			<-hung
			one.Continue()
		}()
		return
	}
	one.Continue()
}
