package contract

import (
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// testLeaks starts and stops the component several times, and breaks the promise if each round leaves goroutines behind. It compares with
// the count after a first round, because a library may start some goroutines once and keep them.
func testLeaks(r *run, w workload) {
	const rounds = 3
	countAfter := func(rounds int, disturb func()) (goroutines map[string]int, exits int) {
		for range rounds {
			r.assume(w.begin())
			disturb()
			time.Sleep(r.TTL)
			r.stopAll()
			r.assume(r.haveEnded)
		}
		time.Sleep(r.Within)
		r.mu.Lock()
		defer r.mu.Unlock()
		return countGoroutines(), r.exits
	}

	// Report leaked goroutines last. A broken promise "stops" could explain them, and the run would then not show watches or leases that
	// pile up, which are a separate flaw.
	var leaks []chaos.Problem
	defer func() {
		if len(leaks) > 0 {
			r.note(leaks[0])
		}
	}()
	for pass, disturb := range []func(){func() {}, w.disturb} {
		before, exitsBefore := countAfter(1, func() { r.leaveTimeToPileUp(disturb) })
		now, exits := countAfter(rounds, disturb)
		if exits > exitsBefore && pass == 0 {
			r.skip("its process exits even without a fault")
		}
		for _, place := range slices.Sorted(maps.Keys(now)) {
			// Ignore leftover goroutines if a process has exited, because a real exit would have ended them.
			if left := now[place] - before[place]; left >= rounds && exits == exitsBefore {
				err := failure(checkLeaks, "%d rounds of start and stop leave %d goroutines %s", rounds, left, place)
				leaks = append(leaks, r.problemOf(err))
			}
		}
	}
	if len(leaks) > 0 {
		return
	}

	if c, ok := w.(*contest); ok && c.isLock() {
		r.require(c.checkAbandonedWaits())
	}
}

// countGoroutines counts the goroutines of the current synctest bubble, keyed by a description of where they wait. The keys of places in
// the code under test sort first.
func countGoroutines() map[string]int {
	counts := map[string]int{}
	for _, g := range goroutine.InBubble(goroutine.Current().Bubble) {
		if site := goroutine.Site(g.Frames); site != "" {
			if i := slices.IndexFunc(g.Frames, goroutine.Frame.IsUnderTest); i >= 0 {
				// Add the function, because a file name alone could belong to many packages.
				site += ", in " + path.Base(g.Frames[i].Function)
			}
			counts["at "+site]++
		} else if !g.Creator.IsHarness() && !strings.Contains(strings.ToLower(g.Creator.Function), "server") {
			counts["of an open client or stream, started by "+g.Creator.Function]++
		}
	}
	return counts
}

// checkAbandonedWaits returns an error if each cancelled call for a lock leaves a lease, a watch or a goroutine behind. If it meets any
// other flaw, it returns nil, because other promises report those.
func (c *contest) checkAbandonedWaits() (err error) {
	holder := c.startHolder()
	if holder == nil {
		return nil
	}
	waiter, lock := c.startIdleWaiter()
	if lock == nil {
		return nil
	}

	// Only a leak in both rounds counts. A bounded pool of sessions may grow with each wait of the first round, but not of the second.
	for _, waits := range []int{8, 32} {
		before := c.countHoldings(waiter)
		for range waits {
			if !c.abandonWait(waiter, lock) {
				return nil
			}
		}

		// Release the lock, so that any cancelled wait that has continued in the background can end.
		holder.end(byStop)
		time.Sleep(c.Within + 2*c.pilePeriod())
		now := c.countHoldings(waiter)
		kinds := slices.Sorted(maps.Keys(now))
		leak := slices.IndexFunc(kinds, func(kind string) bool { return now[kind]-before[kind] >= waits })
		if leak < 0 || holder.hasEnded() != nil {
			return nil
		}

		holder = c.startHolder()
		if holder == nil {
			// The cancelled waits block the lock. That is not a leak, and the promise "handover" reports it.
			return nil
		}
		kind := kinds[leak]
		err = failure(checkLeaks, "%d abandoned waits of client %d leave %d %s", waits, waiter.number, now[kind]-before[kind], kind)
	}
	return err
}

// countHoldings counts the leases and watches of an instance, and all goroutines by where they wait. Its keys are phrases for a failure
// message, and those of goroutines sort last.
func (c *contest) countHoldings(i *instance) map[string]int {
	watches, leases, _ := c.holdings(i.number)
	counts := map[string]int{"leases that it renews": leases, "open watches": watches}
	for place, count := range countGoroutines() {
		counts["waiting goroutines "+place] = count
	}
	return counts
}

// startHolder starts instance 1, and waits until it holds the lock. It returns nil if that does not happen in time.
func (c *contest) startHolder() *instance {
	holder := c.start(1)
	if c.wait(c.Within, chaos.EveryFault, c.atLeastOne) != nil {
		return nil
	}
	return holder
}

// startIdleWaiter starts instance 2, and cancels its wait for the lock, after which the background checks ignore the instance. lock is nil
// if the instance does not start, or if the cancelled call does not return.
func (c *contest) startIdleWaiter() (waiter *instance, lock *component) {
	waiter = c.start(2)
	time.Sleep(c.TTL)
	lock = waiter.current.Load()

	waiter.end(byWithdrawal)
	if c.wait(c.Within, nil, waiter.hasEnded) != nil {
		return waiter, nil
	}
	return waiter, lock
}

// abandonWait begins a call for the lock, cancels it, and reports whether it has returned.
func (c *contest) abandonWait(waiter *instance, lock *component) bool {
	withdraw := lock.compete()
	time.Sleep(retryPause / 2)
	c.observer.Note(waiter.number, "gives up its wait", "")

	done := make(chan struct{})
	go func() {
		defer close(done)
		withdraw()
	}()
	select {
	case <-done:
		return true
	case <-time.After(c.Within):
		return false
	}
}
