//go:build !unix

package cputime

import "time"

var began = time.Now()

// Used returns the age of this process, since there is no portable way to get its CPU time.
func Used() time.Duration { return time.Since(began) }
