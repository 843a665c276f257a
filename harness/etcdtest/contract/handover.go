package contract

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
)

// This file checks that a winner which leaves makes way for the next, and how soon.

// promptHandover is the longest time without a winner that gets no note. It allows for a caller's retryPause.
const promptHandover = 2 * time.Second

// checkVacancy measures how long a new winner has waited since the last one left cleanly. Sound code may poll, or leave its key to expire,
// so only the user can set a limit.
func (c *contest) checkVacancy(next *instance) {
	left, ok := c.vacantSince(next)
	isClean := !c.hasEnding(byKill) && len(c.observer.History().Faults) == 0
	if !ok || !isClean {
		return
	}

	vacancy := time.Since(left)
	certain := vacancy
	if !c.isLock() {
		certain -= lookInterval // the leader may have won just after the last look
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

// noteRetry records that an instance's retryPause has ended.
func (r *run) noteRetry(number int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.retries[number] = time.Now()
}

// pauseSince returns how much of an instance's last retryPause came after a time. Its earlier pauses have delayed only failed attempts.
func (r *run) pauseSince(since time.Time, number int) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	untilRetry := max(r.retries[number].Sub(since), 0)
	return min(untilRetry, retryPause)
}

// vacantSince returns when the last winner before next has left. It returns false unless next was waiting by then.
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

	// A leader may go on leading while it stops. Only the script of handover looks at it then.
	isStopping := !c.isLock() && last.leaving.Load()
	if led := last.ledWhileStopping.Load(); led != nil && led.After(left) {
		left = *led
	}
	return left, !isStopping || c.promise == handover
}

// expectSuccessor breaks the promise if the instances that have left are in the way. They are not if a newcomer can win in place of
// the instances that remain. Then those have given up after a fault, which breaks recovers.
func (c *contest) expectSuccessor() {
	err := c.wait(c.Within, chaos.EveryFault, c.hasSuccessor)
	mayBeRecovery := c.neededRecovery() && !c.accepts(c.promise) // an accepted failure stays with its promise
	if err == nil || !mayBeRecovery {
		c.require(err)
		return
	}

	problem := c.problemOf(err)
	c.observer.Note(0, doesNotWork, problem.Text)
	for _, i := range c.allInstances() {
		if !i.leaving.Load() {
			i.end(byKill) // its own key may be in the way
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
