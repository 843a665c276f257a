package etcdtest

import (
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Timeout is how long a test waits for something that must happen. It is not a measurement: it is long, for slow machines.
const Timeout = 20 * time.Second

// pollInterval is how often Eventually checks its condition.
const pollInterval = 5 * time.Millisecond

// waitBudget is a test's remaining waiting time. A gap between two polls counts as a few intervals at most: while the process gets no CPU,
// the awaited event cannot happen either.
type waitBudget time.Duration

// spend deducts the time between two polls.
func (p *waitBudget) spend(between time.Duration) { *p -= waitBudget(min(between, 20*pollInterval)) }

// Eventually waits for a condition, and on timeout fails the test with the description what. It waits for Timeout, not counting time when
// the process was stalled.
func Eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	left, last := waitBudget(Timeout), time.Now()
	for !condition() {
		require.Positive(t, left, "timed out waiting for %s", what)
		<-time.After(pollInterval)
		left.spend(time.Since(last))
		last = time.Now()
	}
}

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
		for _, own := range []string{"manager.(*", "guard.(*", "tidb.(*", "tiproxy.(*"} {
			if strings.Contains(stack, "/"+own) {
				stacks = append(stacks, stack)
				break
			}
		}
	}
	return stacks
}
