//go:build unix

package proc

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"
)

// Runner runs a short command repeatedly under one guardian, the helper process that cleans up after the command. Starting a guardian for
// each run would cost far more than most such commands.
type Runner struct {
	process *Program
	results chan string
}

// NewRunner starts a guardian for a shell command, which will run in dir with additional environment variables. For hosts, see
// [Options].
func NewRunner(command, dir string, env []string, hosts ...string) (*Runner, error) {
	r := &Runner{results: make(chan string, 1)}
	options := Options{Command: command, Dir: dir, Env: env, Hosts: hosts, Log: func(string) {}}
	options.Output = func(line string) { r.results <- line }
	var err error
	r.process, err = launch(options, runnerMode)
	return r, err
}

// Run runs the command once, for at most timeout, and blocks until all of its processes are gone. After an error, only Close may be called.
func (r *Runner) Run(ctx context.Context, timeout time.Duration) (result Result, err error) {
	if err := r.process.WriteLine(timeout.String()); err != nil {
		return result, err
	}
	select {
	case line := <-r.results:
		err = json.Unmarshal([]byte(line), &result)
		return result, err
	case <-r.process.Ended():
		return result, fmt.Errorf("its supervisor has ended: %s", r.process.ExitStatus())
	case <-ctx.Done():
		return result, ctx.Err()
	}
}

// Close kills a run that is under way, and blocks until the guardian has ended.
func (r *Runner) Close() { r.process.Kill() }

// serve runs in the guardian process of a [Runner]. For each timeout that it reads from standard input, it runs the command and prints the
// result as JSON. It returns when the commands pipe is closed.
func serve(command string, commands *os.File) {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer cancel()
		_, _ = io.Copy(io.Discard, commands)
	}()
	timeouts := make(chan time.Duration)
	go func() {
		for requests := bufio.NewScanner(os.Stdin); requests.Scan(); {
			timeout, _ := time.ParseDuration(requests.Text()) // cannot fail, since Runner.Run formatted the text
			timeouts <- timeout
		}
	}()
	for {
		select {
		case timeout := <-timeouts:
			_ = json.NewEncoder(os.Stdout).Encode(runOnce(ctx, command, timeout)) // fails only if the parent is gone
		case <-ctx.Done():
			return
		}
	}
}

func runOnce(ctx context.Context, command string, timeout time.Duration) (r Result) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", command)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	// Create the pipes here. If exec.Cmd created them, its Run would wait for any children that the command leaves behind with the pipes
	// open.
	var reading sync.WaitGroup
	defer reading.Wait()
	for stream, captured := range map[*io.Writer]*[]byte{&cmd.Stdout: &r.Output, &cmd.Stderr: &r.Log} {
		read, write, err := os.Pipe()
		if err != nil {
			r.Status, r.Failure = -1, err.Error()
			return r
		}
		defer write.Close()
		// Limit the time for reading. Outside Linux, an orphaned process may escape being killed, and keep the pipe open.
		defer func() { _ = read.SetReadDeadline(time.Now().Add(timeout)) }()
		*stream = write
		reading.Go(func() {
			defer read.Close()
			*captured, _ = io.ReadAll(io.LimitReader(read, MaxOutput))
			_, _ = io.Copy(io.Discard, read)
		})
	}
	err := cmd.Run()
	if r.Status = cmd.ProcessState.ExitCode(); r.Status != 0 {
		r.Failure, r.TimedOut = err.Error(), ctx.Err() != nil
	}
	if cmd.Process != nil {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // kill leftover children, if there are any
	}
	reapAll()
	return r
}

// reapAll kills all descendants, and blocks until they are gone. If there are none, it does not read the process table.
func reapAll() {
	for {
		switch id, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil); {
		case err == syscall.ECHILD:
			return
		case id == 0:
			new(family).kill()
		}
	}
}
