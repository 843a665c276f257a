package virtual

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// busyLoopLimit is how much CPU time a manager may use at one virtual instant before that counts as an endless loop.
const busyLoopLimit = 5 * time.Second

// loopDetector tracks a suspected busy loop in the manager. Such a loop stops virtual time; in real time it would hog a processor.
type loopDetector struct {
	// since is the CPU time when virtual time last advanced or, once stack is set, when the manager was first seen running alone.
	since time.Duration
	// stack is the shortest running stack seen in the manager, which is the closest to the loop itself.
	stack string
}

func newLoopDetector() loopDetector { return loopDetector{since: goroutine.CPUTime()} }

// check reports whether only the manager is running in a stalled bubble. It is called repeatedly. Once the loop counts as endless, check
// prints its location and panics. Only CPU time counts, so a slow machine makes no difference. Work in the harness or in etcd does not
// count as a loop in the manager, nor does waiting for something outside the bubble.
func (l *loopDetector) check(b *bubble) bool {
	found := l.stack != ""
	// Dumping the stacks is expensive, so wait until virtual time has stood still for a fifth of the CPU limit.
	if !found && goroutine.CPUTime()-l.since < b.busyLoopLimit/5 {
		return false
	}
	at := b.runningManagerStack()
	if at == "" {
		*l = newLoopDetector()
		return false
	}
	if !found {
		*l = loopDetector{since: goroutine.CPUTime(), stack: at}
	}
	if len(at) < len(l.stack) {
		l.stack = at
	}
	// Report the loop in the format of a fatal error of the Go runtime.
	if goroutine.CPUTime()-l.since >= b.busyLoopLimit {
		what := fmt.Sprintf("fatal error: endless loop: the manager ran for %v without a pause, and virtual time stood still",
			b.busyLoopLimit)
		fmt.Fprintf(os.Stderr, "%s\n\n%s\n\n", what, strings.Replace(l.stack, "[runnable", "[running", 1))
		panic(what)
	}
	return true
}

// runningManagerStack returns the shortest stack among the bubble's running and runnable goroutines. It returns "" if there are none, or if
// any of them was not started by a manager.
func (b *bubble) runningManagerStack() (shortest string) {
	// This setting adds pprof labels to stack dumps. The labels identify the goroutines that a manager started.
	const debug, labels = "GODEBUG", "tracebacklabels=1"
	if set := os.Getenv(debug); !strings.Contains(set, labels) {
		b.t.Setenv(debug, labels+","+set)
	}
	for text := range strings.SplitSeq(strings.TrimSpace(goroutine.Dump()), "\n\n") {
		for _, g := range goroutine.Parse(text) {
			switch {
			case g.Bubble != b.id.Load() || g.State != "runnable" && g.State != "running":
			case g.Label("stormwatch") == "":
				return ""
			case shortest == "" || len(text) < len(shortest):
				shortest = text
			}
		}
	}
	return shortest
}
