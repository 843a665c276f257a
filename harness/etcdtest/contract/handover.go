package contract

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
)

// This file checks that another instance takes over when a leader or lock holder leaves, and measures how long that takes.

// promptHandover is the longest time without a leader or lock holder that adds no note to the results. It includes the retryPause that the
// test itself makes between two calls for a lock.
const promptHandover = 2 * time.Second

// checkVacancy measures the time from the clean exit of the last winner until next won, in a run without faults. Correct code may poll, or
// leave its key to expire, so a long gap breaks the promise only if the user has set Options.Handover.
func (c *contest) checkVacancy(next *instance) {
	left, ok := c.vacantSince(next)
	isClean := !c.hasEnding(byKill) && len(c.observer.History().Faults) == 0
	if !ok || !isClean {
		return
	}

	vacancy := time.Since(left)
	certain := vacancy
	if !c.isLock() {
		// Leadership is polled, so the leader may have won up to one interval before the test saw it.
		certain -= lookInterval
	}
	ownPause := c.pauseSince(left, next.number)

	switch {
	case c.Handover == 0 && certain > promptHandover && !c.waives(handover):
		vacancy = vacancy.Round(100 * time.Millisecond)
		text := fmt.Sprintf("without any fault, a handover has left no %s for %v: set Options.Handover to limit that", c.role, vacancy)
		c.observer.NoteRemark(chaos.Remark{Promise: handover, Text: text, Length: vacancy})
	case c.Handover != 0 && certain-ownPause > c.Handover:
		vacancy = vacancy.Round(time.Millisecond)
		const text = "without any fault, there is no %s for %v%s, although client %d is waiting and Options.Handover is %v"
		cause := ""
		if c.endsContext.Load() {
			cause = " after the holder's context has ended just before its unlock"
		}
		c.violate(handover, failure(checkVacancy, text, c.role, vacancy, cause, next.number, c.Handover))
	}
}

// noteRetry records that an instance has just finished its retryPause.
func (r *run) noteRetry(number int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.retries[number] = time.Now()
}

// pauseSince returns how much of an instance's last retryPause came after since. The test causes that part of a handover, so it does not
// count against the component. Earlier pauses do count, because the attempts after them failed.
func (r *run) pauseSince(since time.Time, number int) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	untilRetry := max(r.retries[number].Sub(since), 0)
	return min(untilRetry, retryPause)
}

// vacantSince returns when the last winner before next gave up its role. ok is false if the gap cannot be measured, for example because
// next was not yet waiting at that time.
func (c *contest) vacantSince(next *instance) (left time.Time, ok bool) {
	var last *instance
	for _, i := range c.allInstances() {
		if i == next || i.term.count == 0 {
			continue
		}
		if i.term.active {
			return left, false
		}
		if i.term.ended.After(left) {
			last = i
			left = i.term.ended
		}
	}
	if !left.After(next.term.wanted) {
		return left, false
	}

	// A leader may go on leading while it stops. Only testHandover keeps calling leads during the stop, so in other runs the start of the
	// gap is unknown.
	isStopping := !c.isLock() && last.leaving.Load()
	if led := last.ledWhileStopping.Load(); led != nil && led.After(left) {
		left = *led
	}
	return left, !isStopping || c.promise == handover
}

// expectSuccessor breaks the promise unless a remaining instance wins after the previous winner has left.
//
// After a fault, there are two possible reasons for having no winner. To tell them apart, it replaces the remaining instances with a new
// one. If the new one wins, the others had given up, which breaks the promise "recovers". Otherwise the instances that left still block the
// election or lock.
func (c *contest) expectSuccessor() {
	err := c.wait(c.Within, chaos.EveryFault, c.hasSuccessor)
	// If the user has listed this promise in Known or Waive, its failure must not move to "recovers", where it would fail the test.
	mayBeRecovery := c.neededRecovery() && !c.accepts(c.promise)
	if err == nil || !mayBeRecovery {
		c.require(err)
		return
	}

	problem := c.problemOf(err)
	c.observer.Note(0, doesNotWork, problem.Text)
	for _, i := range c.allInstances() {
		if !i.leaving.Load() {
			// Kill the instance, because its own key could block the new instance.
			i.end(byKill)
		}
	}
	c.join(4)
	if c.wait(c.Within, chaos.EveryFault, c.atLeastOne) == nil {
		problem.Check = checkWorks
		problem.Triggers = append(problem.Triggers, gaveUp)
		problem.Text += ", although a new instance can win in place of the others"
	}
	c.note(problem)
	c.require(nil)
}

// neededRecovery reports whether a fault has done more than delay a message. A delay only shows a race, such as a missed release.
func (r *run) neededRecovery() bool {
	h := r.observer.History()
	breaksSomething := func(fault string) bool {
		return !strings.HasPrefix(fault, "late-") && !strings.HasPrefix(fault, "stalled-")
	}
	return h.RequestFailed && len(h.Faults) > 0 || slices.ContainsFunc(h.Faults, breaksSomething)
}
