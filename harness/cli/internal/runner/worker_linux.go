package runner

import "syscall"

// On Linux a child gets SIGTERM when the command is killed; elsewhere it first finishes its runs. Strictly, the signal is sent when the
// thread that started the child exits, but no thread of such a command exits early.
func init() { group.Pdeathsig = syscall.SIGTERM }
