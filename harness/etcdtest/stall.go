package etcdtest

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/explore"
	"github.com/stormwatch/stormwatch/internal/gobuild"
	"github.com/stormwatch/stormwatch/internal/goroutine"
	"github.com/stormwatch/stormwatch/internal/shell"
)

// stall is the error for a bubble in which no goroutine can run and virtual time cannot advance. Package synctest does not advance time
// while a goroutine waits for a mutex, or for something outside the bubble.
type stall struct {
	external []goroutine.Info // the goroutines that wait for a socket or a channel outside the bubble
	waiters  []goroutine.Info // the goroutines that wait for a mutex
	holders  []goroutine.Info // the goroutines that might release that mutex if time advanced
	// inherited means that a goroutine of an earlier, abandoned bubble waits for the same mutex, so an earlier run may have left it locked.
	inherited bool
	test      string // the name of the user's test
}

// findStall returns what keeps a bubble from advancing, or nil if one of its goroutines can run or nothing stops its clock.
func findStall(bubble uint64, idle *idleLines) *stall {
	var s stall
	var durable []goroutine.Info
	var earlier []string // the mutexes that other bubbles wait for
	for _, g := range goroutine.All() {
		switch {
		case g.Bubble == 0:
		case g.Bubble != bubble:
			if g.WaitsForMutex() {
				earlier = append(earlier, mutexOf(g))
			}
		case g.IsBusy():
			return nil
		case g.WaitsForMutex():
			s.waiters = append(s.waiters, g)
		case g.IsDurable():
			durable = append(durable, g)
		default:
			s.external = append(s.external, g)
		}
	}
	if len(s.waiters)+len(s.external) == 0 {
		return nil
	}

	s.holders = slices.DeleteFunc(durable, func(g goroutine.Info) bool { return !s.mayRelease(g) || idle.has(g) })
	s.inherited = slices.ContainsFunc(s.waiters, func(g goroutine.Info) bool { return slices.Contains(earlier, mutexOf(g)) })
	return &s
}

// mutexOf returns the address of the mutex that a goroutine waits for. If its stack does not show that, it returns the line that waits.
func mutexOf(g goroutine.Info) string {
	for _, f := range g.Frames {
		if strings.HasSuffix(f.Function, "Mutex).lockSlow") {
			return f.Arguments
		}
	}
	return g.Callers()[0].Position
}

// mayRelease reports whether g might hold the contended mutex, and release it once time advances. Go does not record who holds a mutex. So
// g counts if it is in the code under test, or in the same library package as a goroutine that waits for the mutex.
func (s *stall) mayRelease(g goroutine.Info) bool {
	const race = "github.com/stormwatch/stormwatch/harness/etcdtest.(*Cluster).Race"
	if g.Calls(race) || strings.HasPrefix(g.State, "sync.WaitGroup") {
		// The goroutine waits only for other goroutines, so the passing of time would not wake it.
		return false
	}
	for _, waiter := range s.waiters {
		folder := path.Dir(waiter.Callers()[0].Position)
		samePackage := func(f goroutine.Frame) bool { return path.Dir(f.Position) == folder }
		if !waiter.Callers()[0].IsUnderTest() && slices.ContainsFunc(g.Frames, samePackage) {
			return true
		}
	}
	return g.IsUnderTest()
}

// idleLines remembers the stacks at which goroutines were waiting for a channel when Race began, as a loop over a watch does. A goroutine
// that still waits at such a stack cannot hold the mutex that the callers of Race wait for, because the first run began in the same way,
// and its callers got the mutex.
type idleLines struct {
	known atomic.Bool
	lines sync.Map
}

// observe records where goroutines wait. It is called before Race in each run with deviations, but only the first call does anything,
// because all runs begin alike.
func (i *idleLines) observe(bubble goroutine.Bubble) {
	if i.known.Swap(true) {
		return
	}
	for _, g := range goroutine.InBubble(bubble.ID) {
		if lines := channelWait(g); lines != "" && g.IsUnderTest() {
			i.lines.Store(lines, nil)
		}
	}
}

func (i *idleLines) has(g goroutine.Info) bool {
	_, ok := i.lines.Load(channelWait(g))
	return ok
}

// channelWait returns all lines on the stack of a goroutine that waits for a channel, and "" for any other.
func channelWait(g goroutine.Info) (lines string) {
	if strings.HasPrefix(g.State, "chan receive") || strings.HasPrefix(g.State, "select") {
		for _, f := range g.Frames {
			lines += f.Position + "\n"
		}
	}
	return lines
}

// patience returns how long, in real time, the stall must last before the bubble is abandoned. It is longer if something outside the bubble
// might still wake a goroutine.
func (s *stall) patience() time.Duration {
	if len(s.external) > 0 || s.isHeldOutside() {
		return 5 * time.Second
	}
	return 2 * lookInterval
}

// isHeldOutside reports whether the mutex was locked outside the bubble. That can be inferred only under stormwatch test, whose patched
// runtime lets time advance for any mutex that was locked inside.
func (s *stall) isHeldOutside() bool { return gobuild.IsReplayBuild() && !s.inherited }

// isDeadlock reports whether the code would hang in real time too.
func (s *stall) isDeadlock() bool { return s.hasOwnCause() && len(s.holders) == 0 }

// hasOwnCause reports whether the only cause of the stall is a mutex that was locked in this bubble.
func (s *stall) hasOwnCause() bool { return len(s.external) == 0 && !s.inherited && !s.isHeldOutside() }

func (s *stall) Error() string {
	switch {
	case s.isDeadlock():
		return "deadlock: nothing is left to release a mutex\n" + describeWaits(s.waiters)
	case len(s.external) > 0:
		return "not tested: a wait for something outside the bubble stops virtual time; make contexts and channels in the body, " +
			"and use etcdtest.Start for code with sockets of its own\n" + describeWaits(s.external)
	case gobuild.IsReplayBuild():
		return "not tested: a mutex stops virtual time, even with stormwatch test, if it was locked outside the body or in an " +
			"earlier run; make it in the body, and hold or await at most 4,096 at once\n" + describeWaits(s.waiters)
	case len(s.holders) == 0:
		return "not tested: a mutex stops virtual time, and an earlier run may have left it locked; make it in the body, " +
			"or use stormwatch test\n" + describeWaits(s.waiters)
	}
	return fmt.Sprintf("not tested: run this command instead: %s\n"+
		"under go test, a mutex stops virtual time while its holder waits, although such code may be correct\n%s\n"+
		"unless an Unlock is missing, one of these holds it:\n%s",
		withStormwatchTest(shell.GoTest(s.test)), describeWaits(s.waiters), describeWaits(s.holders))
}

// effect describes the stall in a few words, for the end of a note.
func (s *stall) effect() string {
	if s.isDeadlock() {
		return "it deadlocks"
	}
	return "its wait stops the clock"
}

// summary returns a short form of the error message, without the advice and the possible holders of the mutex.
func (s *stall) summary() string {
	if len(s.external) > 0 {
		return "a wait for something outside the bubble has stopped the clock\n" + describeWaits(s.external)
	}
	return "a mutex has stopped the clock\n" + describeWaits(s.waiters)
}

// adviceForPromise returns the error message for package contract. It recommends Chaos.Isolate only if an earlier run may have left the
// mutex locked, because a new process helps only then.
func (s *stall) adviceForPromise() string {
	if s.inherited && len(s.external) == 0 {
		return "not tested: an earlier run may have left a mutex locked; if it is global, set Chaos.Isolate\n" + describeWaits(s.waiters)
	}
	return s.Error()
}

// describeWaits returns a line for each place at which goroutines wait.
func describeWaits(all []goroutine.Info) string {
	var lines []string
	for _, g := range all {
		who := "a goroutine"
		if caller := explore.CallerOf(g); caller != "" {
			who = "caller " + caller
		} else if g.Calls("github.com/stormwatch/stormwatch/harness/etcdtest.(*bubble).test") {
			who = "the test"
		}
		site := cmp.Or(goroutine.Path(g.Frames), g.Creator.Function)
		if g.IsBusy() {
			lines = append(lines, fmt.Sprintf("  %s runs at %s", who, site))
			continue
		}
		lines = append(lines, fmt.Sprintf("  %s waits at %s (%s)", who, site, strings.TrimSuffix(g.State, " (durable)")))
	}
	slices.Sort(lines)
	return strings.Join(slices.Compact(lines), "\n")
}
