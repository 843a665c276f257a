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

// testLeaks looks for goroutines that pile up, since a library may start some once and for all.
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

	var leaks []chaos.Problem // reported last: a failure of "stops" may explain a leak, but not a pile-up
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
			if left := now[place] - before[place]; left >= rounds && exits == exitsBefore { // an exit frees everything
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

// countGoroutines counts those of the bubble by their place. Places in the code under test sort first.
func countGoroutines() map[string]int {
	counts := map[string]int{}
	for _, g := range goroutine.InBubble(goroutine.Current().Bubble) {
		if site := goroutine.Site(g.Frames); site != "" {
			if i := slices.IndexFunc(g.Frames, goroutine.Frame.IsUnderTest); i >= 0 {
				site += ", in " + path.Base(g.Frames[i].Function) // many packages have a file of that name
			}
			counts["at "+site]++
		} else if !strings.Contains(strings.ToLower(g.Creator.Function), "server") {
			counts["of an open client or stream, started by "+g.Creator.Function]++
		}
	}
	return counts
}

// checkAbandonedWaits fails if each wait for a lock that is given up leaves something behind. Other flaws end it without an error, since
// they have their own promises.
func (c *contest) checkAbandonedWaits() (err error) {
	holder := c.startHolder()
	if holder == nil {
		return nil
	}
	waiter, lock := c.startIdleWaiter()
	if lock == nil {
		return nil
	}

	for _, waits := range []int{8, 32} { // a pool of sessions stops growing in the second round
		before := c.countHoldings(waiter)
		for range waits {
			if !c.abandonWait(waiter, lock) {
				return nil
			}
		}

		holder.end(byStop) // a wait that has gone on in the background can end now
		time.Sleep(c.Within + 2*c.pilePeriod())
		now := c.countHoldings(waiter)
		kinds := slices.Sorted(maps.Keys(now))
		leak := slices.IndexFunc(kinds, func(kind string) bool { return now[kind]-before[kind] >= waits })
		if leak < 0 || holder.hasEnded() != nil {
			return nil
		}

		holder = c.startHolder()
		if holder == nil {
			return nil // the abandoned waits are in the way, which breaks handover
		}
		kind := kinds[leak]
		err = failure(checkLeaks, "%d abandoned waits of client %d leave %d %s", waits, waiter.number, now[kind]-before[kind], kind)
	}
	return err
}

// countHoldings counts the leases and watches of an instance, and all goroutines by their place. The latter sort last.
func (c *contest) countHoldings(i *instance) map[string]int {
	watches, leases, _ := c.holdings(i.number)
	counts := map[string]int{"leases that it renews": leases, "open watches": watches}
	for place, count := range countGoroutines() {
		counts["waiting goroutines "+place] = count
	}
	return counts
}

// startHolder starts the first instance. It returns nil if that does not get the lock.
func (c *contest) startHolder() *instance {
	holder := c.start(1)
	if c.wait(c.Within, chaos.EveryFault, c.atLeastOne) != nil {
		return nil
	}
	return holder
}

// startIdleWaiter starts the second instance, and ends its wait, after which the invariants ignore it. lock is nil if either step fails.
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
