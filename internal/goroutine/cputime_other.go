//go:build !unix

package goroutine

import "time"

var began = time.Now()

// CPUTime returns the age of this process, since there is no portable way to get its CPU time.
func CPUTime() time.Duration { return time.Since(began) }
