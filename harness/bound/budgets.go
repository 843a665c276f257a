package bound

import (
	"math"
	"time"
)

// Budgets limit how much a manager may send to one cluster per [Bounds.Window]. They follow from its work there and from the timing.
type Budgets struct {
	Bounds
	// Members is how many members the cluster has, Keys how many keys or prefixes the manager follows there, and Streams how many watches
	// of each it keeps open at once. Each is at least 1.
	Members, Keys, Streams int
	// Things is how many locks the manager can own there.
	Things int
	// Clients is how many clients of the cluster the manager may have at once: one more for each time it was given a new target, until the
	// new client has taken over. Zero counts as one.
	Clients int
	// Faults is how many faults begin in the window, one after the other. After each of them the pauses between attempts may be short
	// again. Zero counts as one, since a window may begin during a recovery.
	Faults int
	// Updates is how many updates the cluster may have sent the manager in the window.
	Updates int
}

// Window is the period in which traffic is counted, in whole seconds: at least the longest pause between two attempts.
func (b Bounds) Window() time.Duration {
	return max(time.Second, (b.Timing.BackoffCap + time.Second - 1).Truncate(time.Second))
}

// runsPerWindow returns how often a periodic task can run in one window, or zero if the manager has no such interval. The machine may delay
// an earlier run into the window, by up to Slack.
func (b Bounds) runsPerWindow(every time.Duration) int {
	if every == 0 {
		return 0
	}
	return 1 + int(math.Ceil(float64(b.Window()+b.Timing.Slack)/float64(every)))
}

// attempts is how many attempts at one thing may fall into a window: after each fault, pauses that double from a heartbeat to the backoff
// cap, and then one attempt for each backoff cap.
func (b Budgets) attempts() int {
	doublings := math.Ceil(math.Log2(float64(b.Timing.BackoffCap) / float64(b.Timing.Heartbeat)))
	return max(1, b.Faults)*max(0, int(doublings)) + b.runsPerWindow(b.Timing.BackoffCap)
}

func (b Budgets) clients() int { return max(1, b.Clients) }

// Dials is how many connections a manager may try to make in a window: while something is wrong, one after another to each member, with
// pauses that grow; in calm periods, one to each member for each backoff cap.
//
// A manager that holds locks may use a second client for them.
func (b Budgets) Dials(calm bool) int {
	clients := b.clients()
	if b.Things > 0 {
		clients++
	}
	if calm {
		return clients * b.Members * b.runsPerWindow(b.Timing.BackoffCap)
	}
	return clients * b.Members * b.attempts()
}

// opsPerWindow returns how often a manager may work on one item, such as a key that it follows, in a window: once per attempt, or after
// each update and whenever one of its intervals elapses. While something is wrong, it may try each member in turn.
func (b Budgets) opsPerWindow(calm bool) int {
	own := 0
	for _, every := range []time.Duration{b.Timing.ProbeInterval, b.Timing.ProgressInterval, b.Timing.Poll, b.Timing.Refresh} {
		own = max(own, b.runsPerWindow(every))
	}
	turns := max(b.attempts(), b.Updates+own)
	if !calm {
		turns *= b.Members
	}
	return turns
}

// Watches is how many watches a manager may create in a window: one per turn for each key in each stream, and for each lock that it waits
// to own.
func (b Budgets) Watches(calm bool) int {
	return (b.clients()*b.Keys*b.Streams + b.Things) * b.opsPerWindow(calm)
}

// Requests is how many other requests a manager may send in a window: a read and a write, or two reads, per turn for each key in each
// stream, for each lock, and for everything else, such as its own keys and the member list. While something is wrong,
// clientv3 may retry each request every 25 ms.
func (b Budgets) Requests(calm bool) int {
	most := 2 * b.clients() * (b.Keys*b.Streams + b.Things + 1) * b.opsPerWindow(calm)
	if !calm {
		most += b.clients() * (b.Keys*b.Streams + b.Things + 1) * int(b.Window()/(25*time.Millisecond))
	}
	return most
}
