//go:build unix

package supervisor

import (
	"bufio"
	"fmt"
	"os"
	"os/signal"
	"strconv"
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
	adopt()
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
	var exited, stopping atomic.Bool // the program itself has ended; it was asked to
	go func() {
		for from := bufio.NewScanner(commands); from.Scan(); { // the order to stop, with its grace period
			if within, err := time.ParseDuration(from.Text()); err == nil && !exited.Load() {
				stopping.Store(true)
				_ = syscall.Kill(program.Pid, syscall.SIGTERM)
				time.AfterFunc(within, killForever)
			}
		}
		killForever()
	}()
	status := 0
	for {
		var waitStatus syscall.WaitStatus
		id, err := syscall.Wait4(-1, &waitStatus, 0, nil)
		switch {
		case err == syscall.EINTR:
		case err != nil: // there is no child left
			return status
		case id == program.Pid:
			exited.Store(true)
			_ = alive.Close()
			if status = waitStatus.ExitStatus(); waitStatus.Signaled() {
				status = signalBase + int(waitStatus.Signal())
			}
			for _, left := range descendants(os.Getpid()) {
				_ = syscall.Kill(left, syscall.SIGTERM)
			}
			if !stopping.Load() { // otherwise a timer is running, and perhaps only the shell around the real program has exited
				time.AfterFunc(leftoverTimeout, killForever)
			}
		}
	}
}

// killForever kills all descendants repeatedly, since some may start more meanwhile. It does not return: the guardian ends when nothing is
// left.
func killForever() {
	for {
		killAll()
	}
}

// killAll kills all descendants, and gives them a moment to end.
func killAll() {
	for _, id := range descendants(os.Getpid()) {
		_ = syscall.Kill(id, syscall.SIGKILL)
	}
	<-time.After(10 * time.Millisecond)
}

// descendants returns the children of a process, recursively.
func descendants(of int) (list []int) {
	all := children()
	for next := all[strconv.Itoa(of)]; len(next) > 0; next = next[1:] {
		id, _ := strconv.Atoi(next[0])
		list, next = append(list, id), append(next, all[next[0]]...)
	}
	return list
}
