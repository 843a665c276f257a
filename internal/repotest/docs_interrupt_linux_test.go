package repotest

import "syscall"

// A signal that stops the test does not reach another process group, where a soak would go on for hours.
func init() { foreground.Pdeathsig = syscall.SIGTERM }
