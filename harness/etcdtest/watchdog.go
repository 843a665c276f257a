package etcdtest

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/internal/goroutine"
)

const (
	// lookInterval is how often, in real time, the watchdog checks whether a bubble is stuck. Under stormwatch test, a busy loop can delay
	// each check by up to two seconds.
	lookInterval = 50 * time.Millisecond
	// longestLook caps how much the time between two checks counts toward a busy loop, because the whole process may have been suspended.
	longestLook = 3 * time.Second
)

var errOutOfTime = errors.New("it had not ended when the test's deadline came near")

// await blocks until the bubble has ended, or returns the reason why it will not.
func (b *bubble) await() error {
	var still standstill
	var stalled time.Duration
	work := newWorkMeter()
	for {
		before := b.seconds.Load()
		requests := b.connections.allRequests()
		select {
		case <-b.ended:
			return nil
		case <-b.timedOut:
			if b.outOfTime.Load() {
				return errOutOfTime
			}
			return fmt.Errorf("the test has not returned after %v of virtual time (Options.Timeout)\n%s",
				b.options.Timeout, describeWaits(b.testGoroutines()))
		case <-time.After(lookInterval):
		}

		wasOutOfTime := b.outOfTime.Swap(b.ctx.Err() != nil)
		computing := goroutine.OthersAreRunnable()
		still.add(work.lap(computing), b.connections.allRequests() != requests)
		if b.seconds.Load() != before {
			still = standstill{}
			stalled = 0
			continue
		}
		if wasOutOfTime && still.work > 4*lookInterval {
			return fmt.Errorf("%w\n%s", errOutOfTime, describeWaits(b.testGoroutines()))
		}
		if found := b.findSpin(&still); found != nil {
			return found
		}

		if still.work < time.Second && computing {
			// The bubble may just be slow, and the stack dump of findStall would slow it further.
			continue
		}
		found := findStall(b.id.Load(), b.idle)
		if found == nil {
			stalled = 0
			continue
		}
		stalled += lookInterval
		if stalled >= found.patience() {
			found.test = b.name
			return found
		}
	}
}

func (b *bubble) testGoroutines() []goroutine.Info {
	return slices.DeleteFunc(goroutine.InBubble(b.id.Load()), func(g goroutine.Info) bool { return !g.IsUnderTest() })
}

// workMeter measures how long goroutines have worked, without the time that a busy machine or a debugger has taken from them.
type workMeter struct {
	wall      time.Time
	processor time.Duration
}

func newWorkMeter() workMeter { return workMeter{wall: time.Now(), processor: goroutine.CPUTime()} }

// lap returns how long goroutines have worked since the last call. If they are computing, that is the processor time. Otherwise it is the
// wall time, because they may be in a system call, which uses no processor time.
func (m *workMeter) lap(computing bool) time.Duration {
	last := *m
	*m = newWorkMeter()
	if computing {
		return min(m.processor-last.processor, longestLook)
	}
	return min(m.wall.Sub(last.wall), longestLook)
}
