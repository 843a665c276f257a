package etcdtest

import (
	"math/bits"

	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// leaks finds out whether the runs of a test leave goroutines behind. Each that does makes the next look dearer, so of those in a row only
// the 1st, 2nd, 4th, 8th and so on get one. The others are taken to leak too, which only leaves their clients open.
type leaks struct {
	before goroutine.Census // what is not of this run; nil if it gets no look
	inARow uint
}

// beginRun is called in a bubble before the body.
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
