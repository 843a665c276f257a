package runner

import "syscall"

// On Linux a child gets SIGTERM when the command is killed; elsewhere it first finishes its runs. See [keepThread].
func init() { group.Pdeathsig = syscall.SIGTERM }
