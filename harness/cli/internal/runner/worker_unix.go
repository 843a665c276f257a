//go:build unix

package runner

import (
	"os"
	"syscall"
)

// group makes a child the leader of a new process group.
var group = syscall.SysProcAttr{Setpgid: true}

func ownGroup() *syscall.SysProcAttr {
	own := group
	return &own
}

// keepPipe stops processes that a manager starts from inheriting the child's pipe. If one outlived the child, it would hold the pipe open
// and block the parent.
func keepPipe() {
	syscall.CloseOnExec(childPipeFD)
	syscall.CloseOnExec(childGrantsFD)
}

// keepInherited stops later children from inheriting the file descriptors that this process has inherited. It covers those that shells and
// scripts use, such as 63 for <(COMMAND) and 200 for a lock.
func keepInherited() {
	for fd := childPipeFD; fd < 256; fd++ {
		syscall.CloseOnExec(fd)
	}
}

// stopGroup sends SIGTERM to a child's process group.
func stopGroup(p *os.Process) error { return syscall.Kill(-p.Pid, syscall.SIGTERM) }
