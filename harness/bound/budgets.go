package bound

import (
	"math"
	"time"
)

// Budgets limit how much traffic a manager may send to one cluster per [Bounds.Window]. The limits are derived from the manager's timing
// and from how much work it has in that cluster.
//
// The methods take the argument calm, which is true if the cluster is healthy throughout the window. It is false during a fault or a
// recovery, when the manager may send more.
type Budgets struct {
	Bounds
	// Members is the number of the cluster's members. Keys is the number of keys or prefixes that the manager follows in the cluster, and
	// Streams is how many watches of each it keeps open at once. Each is at least 1.
	Members, Keys, Streams int
	// Locks is the number of locks that the manager can hold in the cluster.
	Locks int
	// Clients is how many etcd clients the manager may have for the cluster at once. A manager that is given new endpoints or certificates
	// may keep its old client until the new one has taken over. Zero counts as one.
	Clients int
	// Faults is how many separate faults begin in the window. The manager may reset its backoff for each of them. Zero counts as one,
	// because a window may begin during the recovery from an earlier fault.
	Faults int
	// Updates is how many updates the cluster may have sent the manager in the window.
	Updates int
}

// Window is the length of the periods in which a manager's traffic is counted. It is the backoff cap, rounded up to whole seconds, and at
// least one second.
func (b Bounds) Window() time.Duration {
	return max(time.Second, (b.Timing.BackoffCap + time.Second - 1).Truncate(time.Second))
}

// runsPerWindow returns how often a task with the given interval can run in one window, or zero if the interval is zero. It allows for an
// earlier run that a scheduling delay of up to Timing.Slack has pushed into the window.
func (b Bounds) runsPerWindow(every time.Duration) int {
	if every == 0 {
		return 0
	}
	return 1 + int(math.Ceil(float64(b.Window()+b.Timing.Slack)/float64(every)))
}

// attempts returns how often a manager with exponential backoff may try one operation in a window. For each fault, the pauses double from
// one heartbeat up to the backoff cap. After that, the manager makes one attempt per backoff cap.
func (b Budgets) attempts() int {
	doublings := math.Ceil(math.Log2(float64(b.Timing.BackoffCap) / float64(b.Timing.Heartbeat)))
	return max(1, b.Faults)*max(0, int(doublings)) + b.runsPerWindow(b.Timing.BackoffCap)
}

func (b Budgets) clients() int { return max(1, b.Clients) }

// Dials is how many connection attempts a manager may make in a window. On a healthy cluster, it may dial each member once per backoff cap.
// During a fault or a recovery, it may dial each member with exponential backoff.
//
// A manager that holds locks may use one more client for them.
func (b Budgets) Dials(calm bool) int {
	clients := b.clients()
	if b.Locks > 0 {
		clients++
	}
	if calm {
		return clients * b.Members * b.runsPerWindow(b.Timing.BackoffCap)
	}
	return clients * b.Members * b.attempts()
}

// opsPerWindow returns how many operations a manager may perform in a window on one item, such as a key that it follows. That is one per
// retry, or one per update plus one per run of its most frequent periodic task, whichever is more. During a fault or a recovery, the
// manager may try each operation on every member.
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

// Watches is how many watches a manager may create in a window. For each stream of each key, and for each lock, it may create a watch at
// every retry, or at every update and every run of a periodic task.
func (b Budgets) Watches(calm bool) int {
	return (b.clients()*b.Keys*b.Streams + b.Locks) * b.opsPerWindow(calm)
}

// Requests is how many requests a manager may send in a window, not counting the creation of watches. It may send two requests, such as a
// read and a write, wherever [Budgets.Watches] allows one watch. Its remaining work, such as refreshing its own keys and reading the member
// list, counts as one more key. During a fault or a recovery, clientv3 may also retry each request every 25 ms.
func (b Budgets) Requests(calm bool) int {
	most := 2 * b.clients() * (b.Keys*b.Streams + b.Locks + 1) * b.opsPerWindow(calm)
	if !calm {
		most += b.clients() * (b.Keys*b.Streams + b.Locks + 1) * int(b.Window()/(25*time.Millisecond))
	}
	return most
}
