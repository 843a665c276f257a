//go:build unix

package proc

import (
	"bufio"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// modeEnv is the environment variable that makes this binary run as a guardian, the helper process that starts a program and cleans up
// after it. Its value selects one of the two modes.
const (
	modeEnv     = "STORMWATCH_GUARDIAN"
	programMode = "yes"
	runnerMode  = "runner"
)

// signalBase is what a shell adds to the number of a signal to make an exit status of it.
const signalBase = 128

// lastSignal is the highest number of a standard signal.
const lastSignal = 31

// If this process was started as a guardian, init does the guardian's work and exits, so that main never runs.
func init() {
	mode := os.Getenv(modeEnv)
	if mode == "" {
		return
	}
	_ = os.Unsetenv(modeEnv)
	orders, alive := os.NewFile(3, "orders"), os.NewFile(4, "alive")
	// Ignore signals that are sent to a whole session or container, since the guardian exits when its pipe closes. They are caught rather
	// than set to SIG_IGN, which the program would inherit.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	syscall.CloseOnExec(int(orders.Fd()))
	syscall.CloseOnExec(int(alive.Fd()))
	system.adopt()
	if mode == runnerMode {
		serve(os.Args[1], orders)
		os.Exit(0)
	}
	os.Exit(supervise(os.Args[1], orders, alive))
}

// leftoverTimeout is how long a program's children may take to exit after the program has exited by itself.
const leftoverTimeout = 5 * time.Second

// supervise starts a command, closes alive when that has ended, and returns its exit status once all its descendants have exited.
func supervise(command string, commands, alive *os.File) int {
	program, err := os.StartProcess("/bin/sh", []string{"sh", "-c", command}, &os.ProcAttr{
		Files: []*os.File{os.Stdin, os.Stdout, os.Stderr}, Sys: &syscall.SysProcAttr{Setsid: true},
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return signalBase - 1
	}
	all := &family{groups: []int{program.Pid}}
	// exited is set when the program's own process has ended. stopping is set once it has been sent SIGTERM.
	var exited, stopping atomic.Bool
	go func() {
		// Each line is a request to stop the program, and holds the grace period.
		for from := bufio.NewScanner(commands); from.Scan(); {
			if within, err := time.ParseDuration(from.Text()); err == nil && !exited.Load() {
				// Record the process groups now, while the parent links still show which of them belong to the program.
				all.list()
				stopping.Store(true)
				// Signal the whole group, since a shell script does not forward signals.
				_ = syscall.Kill(-program.Pid, syscall.SIGTERM)
				time.AfterFunc(within, all.killForever)
			}
		}
		all.killForever()
	}()
	status := 0
	for {
		var waitStatus syscall.WaitStatus
		id, err := syscall.Wait4(-1, &waitStatus, 0, nil)
		switch {
		case err == syscall.EINTR:
		// No child is left. But outside Linux, orphans are not adopted and may still be running.
		case err != nil:
			if len(all.list()) == 0 {
				return status
			}
			<-time.After(exitInterval)
		case id == program.Pid:
			exited.Store(true)
			_ = alive.Close()
			if status = waitStatus.ExitStatus(); waitStatus.Signaled() {
				status = signalBase + int(waitStatus.Signal())
			}
			for _, left := range all.list() {
				// Do not signal a process twice, because many programs treat a second SIGTERM as a request to exit at once.
				if left.group != program.Pid || !stopping.Load() {
					_ = syscall.Kill(left.id, syscall.SIGTERM)
				}
			}
			// During a requested stop, keep its grace period. Perhaps only the shell around the real program has exited.
			if !stopping.Load() {
				time.AfterFunc(leftoverTimeout, all.killForever)
			}
		}
	}
}

// exitInterval is how often the guardian process checks whether the program's processes have ended.
const exitInterval = 10 * time.Millisecond

// family is the set of processes that the supervised program has started. It remembers their process groups, since an orphan loses its
// parent but keeps its group.
type family struct {
	mu     sync.Mutex
	groups []int
}

// list returns the processes. It forgets empty groups, whose ids the system may reuse.
func (f *family) list() []process {
	f.mu.Lock()
	defer f.mu.Unlock()
	found := programProcesses(os.Getpid(), f.groups...)
	f.groups = nil
	for _, p := range found {
		f.groups = append(f.groups, p.group)
	}
	return found
}

// killForever kills the processes repeatedly, since some may start more meanwhile. It does not return: the guardian ends when nothing is
// left.
func (f *family) killForever() {
	for {
		f.kill()
	}
}

// kill kills the processes, and gives them a moment to end.
func (f *family) kill() {
	for _, p := range f.list() {
		_ = syscall.Kill(p.id, syscall.SIGKILL)
	}
	<-time.After(exitInterval)
}
