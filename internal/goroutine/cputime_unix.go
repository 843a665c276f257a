//go:build unix

package goroutine

import (
	"syscall"
	"time"
)

// This file measures the CPU time of this process. Unlike wall-clock time, it does not grow while the machine is busy with other work
// or a debugger has stopped the process.

// CPUTime returns the CPU time that this process has used.
func CPUTime() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // fails only for an invalid argument
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
