package runner

import (
	"os"
	"syscall"
)

// ownGroup makes a child the leader of a new process group.
func ownGroup() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}

// keepPipe does nothing on Windows, where a process inherits only the handles that it is given.
func keepPipe() {}

// keepInherited does nothing on Windows, for the same reason.
func keepInherited() {}

// stopGroup ends a child.
func stopGroup(p *os.Process) error { return p.Kill() }
