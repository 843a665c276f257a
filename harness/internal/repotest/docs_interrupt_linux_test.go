package repotest

import "syscall"

// A documented command such as a soak runs in its own process group, so a signal that stops the test does not reach it. Pdeathsig ends the
// command when the test dies; otherwise it would run on for hours.
func init() { foreground.Pdeathsig = syscall.SIGTERM }
