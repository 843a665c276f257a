package manager

import (
	"sync"

	"github.com/stormwatch/stormwatch/manager/internal/feed"
)

// notifier calls Config.OnChange with changes, one at a time and in the order in which they were added. It uses a separate goroutine, so
// that the callback never blocks a watch. A waiting change holds only the keys that changed: its view is built just before the call.
type notifier struct {
	call    func(cluster string, v View)
	observe feed.Observer[View]
	// wg tracks the goroutine, which runs while changes are pending.
	wg sync.WaitGroup
	// announced has each cluster's keys as of the last call. Only the goroutine uses it.
	announced map[string]prefixValues

	// mu guards the fields below. The first change stays in pending during its call.
	mu      sync.Mutex
	pending []notification
	// counts is the number of pending changes, by cluster.
	counts map[string]int
}

type notification struct {
	cluster string
	status  View
	keys    prefixEdits
	// announce is what the observer returned.
	announce func()
}

func newNotifier(call func(string, View), observe feed.Observer[View]) *notifier {
	return &notifier{call: call, observe: observe, announced: make(map[string]prefixValues), counts: make(map[string]int)}
}

// add passes a change to the observer, and queues it for the callbacks. The caller holds the manager's lock.
func (n *notifier) add(change feed.Change[View]) {
	next := notification{cluster: change.Cluster}
	if n.observe != nil {
		next.announce = n.observe(change)
	}
	if n.call != nil {
		next.status = change.Status
		next.keys = change.Keys
	} else if next.announce == nil {
		return
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	n.pending = append(n.pending, next)
	n.counts[next.cluster]++
	if len(n.pending) == 1 {
		n.wg.Go(func() { n.run(next) })
	}
}

func (n *notifier) run(next notification) {
	for more := true; more; next, more = n.pop() {
		if next.announce != nil {
			next.announce()
		}
		if n.call != nil {
			n.call(next.cluster, n.viewAfter(next))
		}
	}
}

// viewAfter applies the next change to the announced keys, and returns the whole view.
func (n *notifier) viewAfter(next notification) View {
	if next.status.Prefixes == nil { // the cluster is gone
		delete(n.announced, next.cluster)
		return next.status
	}

	values := n.announced[next.cluster]
	if values == nil {
		values = newPrefixValues(next.status)
		n.announced[next.cluster] = values
	}
	for prefix, edits := range next.keys {
		values[prefix].Apply(edits)
	}
	return values.fill(next.status)
}

// pop drops the change just announced and returns the next one, if any.
func (n *notifier) pop() (next notification, more bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	cluster := n.pending[0].cluster
	n.counts[cluster]--
	if n.counts[cluster] == 0 {
		delete(n.counts, cluster)
	}

	n.pending[0] = notification{}
	n.pending = n.pending[1:]
	if len(n.pending) == 0 {
		n.pending = nil
		return notification{}, false
	}
	return n.pending[0], true
}

// backlog returns the number of a cluster's changes for which the callback has not returned yet.
func (n *notifier) backlog(cluster string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.counts[cluster]
}
