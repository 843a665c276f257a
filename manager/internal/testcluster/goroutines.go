package testcluster

import (
	"runtime"
	"strings"
)

// Goroutines returns the stacks of all goroutines that run code of the manager's packages, excluding tests.
func Goroutines() (stacks []string) {
	buffer := make([]byte, 1<<20)
	for {
		n := runtime.Stack(buffer, true)
		if n < len(buffer) {
			buffer = buffer[:n]
			break
		}
		buffer = make([]byte, 2*len(buffer))
	}
	for stack := range strings.SplitSeq(string(buffer), "\n\n") {
		for _, own := range []string{"manager.(*", "guard.(*", "tidb.(*"} {
			if strings.Contains(stack, "/"+own) {
				stacks = append(stacks, stack)
				break
			}
		}
	}
	return stacks
}
