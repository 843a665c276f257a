package proc

import (
	"errors"
	"os/exec"
)

// This file starts programs and has the kernel intercept their fsync and fdatasync calls, so that a test can delay or fail them. No
// privileges are needed. On systems other than Linux, the programs run without interception.

// Trapped is a program that was started.
type Trapped struct {
	cmd *exec.Cmd
	// listener is the file descriptor that delivers intercepted syncs. If there is none, interceptErr is the reason.
	listener     int
	interceptErr error
	ended        chan struct{} // closed when the program has ended
	err          error         // the exit error, set before ended is closed
}

// StartTrapped starts a program. Each fsync or fdatasync by the program or its descendants blocks until [Sync.Continue] or [Sync.Answer] is
// called; see [Trapped.Each].
func StartTrapped(cmd *exec.Cmd) (*Trapped, error) {
	p := &Trapped{cmd: cmd, ended: make(chan struct{})}
	started := make(chan error)
	onOwnThread(func() {
		p.listener, p.interceptErr = listen()
		err := cmd.Start()
		if err != nil {
			p.close()
		}
		started <- err
		if err == nil {
			p.err = cmd.Wait()
			close(p.ended)
		}
	})
	return p, <-started
}

// PID returns the id of the process.
func (p *Trapped) PID() int { return p.cmd.Process.Pid }

// InterceptErr returns why the program's syncs cannot be intercepted, or nil if they can.
func (p *Trapped) InterceptErr() error { return p.interceptErr }

// Ended is closed when the program has ended.
func (p *Trapped) Ended() <-chan struct{} { return p.ended }

// Kill kills the program and blocks until it has ended.
func (p *Trapped) Kill() {
	_ = p.cmd.Process.Kill() // fails only if the program has already ended
	<-p.ended
}

// ExitError blocks until the program has ended, and returns an error that describes its exit, even with status 0.
func (p *Trapped) ExitError() error {
	<-p.ended
	if p.err == nil {
		return errors.New("exit status 0")
	}
	return p.err
}

// ExitCode blocks until the program has ended, and returns its exit status, or -1 if a signal ended it.
func (p *Trapped) ExitCode() int {
	<-p.ended
	return p.cmd.ProcessState.ExitCode()
}
