//go:build unix

// Package cputime measures the CPU time of this process. Unlike wall-clock time, it does not grow while the machine is busy with other work
// or a debugger has stopped the process.
package cputime

import (
	"syscall"
	"time"
)

// Used returns the CPU time that this process has used.
func Used() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // fails only for an invalid argument
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
