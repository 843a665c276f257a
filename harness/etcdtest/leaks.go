package etcdtest

import (
	"math/bits"

	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// leaks finds out whether the runs of a test leave goroutines behind. Counting goroutines gets slower with each run that leaks, so in a
// series of leaking runs only the 1st, 2nd, 4th, 8th and so on are counted. The others are assumed to leak too, which only means that their
// clients are not closed.
type leaks struct {
	before goroutine.Census // the goroutines from before this run; nil if this run is not counted
	inARow uint
}

// beginRun counts the existing goroutines if this run is to be checked. Call it in the bubble, before the body.
func (l *leaks) beginRun() {
	if l.before == nil && bits.OnesCount(l.inARow+1) == 1 {
		l.before = goroutine.TakeCensus()
	}
}

// found reports whether the code under test may still have a goroutine, after the body.
func (l *leaks) found() bool {
	if l.before != nil && !goroutine.TakeCensus().Exceeds(l.before) {
		l.inARow = 0
		return false
	}

	l.before = nil
	l.inARow++
	return true
}
