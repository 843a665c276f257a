//go:build unix

package supervisor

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

// modeEnv is the environment variable that tells a process that it is a guardian, and of which kind.
const (
	modeEnv     = "STORMWATCH_GUARDIAN"
	programMode = "yes"
	runnerMode  = "runner"
)

// signalBase is what a shell adds to the number of a signal to make an exit status of it.
const signalBase = 128

// lastSignal is the highest number of a standard signal.
const lastSignal = 31

// A guardian runs nothing else in its binary, so it takes over before main.
func init() {
	mode := os.Getenv(modeEnv)
	if mode == "" {
		return
	}
	_ = os.Unsetenv(modeEnv)
	orders, alive := os.NewFile(3, "orders"), os.NewFile(4, "alive")
	// Ignore signals sent to a whole session or container: we exit when our pipe closes. They are caught, so the program does not inherit
	// this.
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
	var exited, stopping atomic.Bool // the program itself has ended; it was asked to
	go func() {
		for from := bufio.NewScanner(commands); from.Scan(); { // the order to stop, with its grace period
			if within, err := time.ParseDuration(from.Text()); err == nil && !exited.Load() {
				all.list() // while their parents still show which groups belong to the program
				stopping.Store(true)
				_ = syscall.Kill(-program.Pid, syscall.SIGTERM) // the whole group, since a script does not pass signals on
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
		case err != nil: // there is no child left, but there may be orphans that could not be adopted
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
				if left.group != program.Pid || !stopping.Load() { // many programs take a second SIGTERM for an order to exit at once
					_ = syscall.Kill(left.id, syscall.SIGTERM)
				}
			}
			if !stopping.Load() { // otherwise a timer is running, and perhaps only the shell around the real program has exited
				time.AfterFunc(leftoverTimeout, all.killForever)
			}
		}
	}
}

// exitInterval is how often a guardian looks whether processes have ended.
const exitInterval = 10 * time.Millisecond

// family is the processes under this guardian. It remembers their groups, since an orphan keeps its group.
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
