//go:build !unix

package virtual

import "time"

var began = time.Now()

// processorTime returns the age of this process, since there is no portable way to get its CPU time.
func processorTime() time.Duration { return time.Since(began) }
