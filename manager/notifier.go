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

	// mu guards pending. The first change stays in pending until its callback has returned.
	mu      sync.Mutex
	pending []*notification
}

type notification struct {
	cluster string
	status  View
	keys    prefixEdits
	// announce is the function that the feed.Observer returned for this change, or nil.
	announce func(View)
}

func newNotifier(call func(string, View), observe feed.Observer[View]) *notifier {
	return &notifier{call: call, observe: observe, announced: make(map[string]prefixValues)}
}

// add passes a change to the observer, and queues it for the callbacks. Any write outside the watched prefixes changes only the view's
// revision. Such a change is merged into the cluster's last queued change. The caller holds the manager's lock.
func (n *notifier) add(change feed.Change[View]) {
	next := &notification{cluster: change.Cluster, status: change.Status}
	if n.observe != nil {
		next.announce = n.observe(change)
	}
	if n.call != nil {
		next.keys = change.Keys
	} else if next.announce == nil {
		return
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	if len(change.Keys) == 0 {
		if last := n.lastWaiting(next.cluster); last != nil && last.status.sameExceptRevision(next.status) {
			last.status = next.status
			return
		}
	}

	n.pending = append(n.pending, next)
	if len(n.pending) == 1 {
		n.wg.Go(func() { n.run(next) })
	}
}

// lastWaiting returns a cluster's last change whose call has not begun, or nil. The caller holds the lock.
func (n *notifier) lastWaiting(cluster string) *notification {
	for i := len(n.pending) - 1; i > 0; i-- {
		if n.pending[i].cluster == cluster {
			return n.pending[i]
		}
	}
	return nil
}

func (n *notifier) run(next *notification) {
	for ; next != nil; next = n.pop() {
		if next.announce != nil {
			next.announce(next.status)
		}
		if n.call != nil {
			n.call(next.cluster, n.viewAfter(next))
		}
	}
}

// viewAfter applies the next change to the announced keys, and returns the whole view.
func (n *notifier) viewAfter(next *notification) View {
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

// pop drops the change just announced and returns the next one, or nil.
func (n *notifier) pop() *notification {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.pending[0] = nil
	n.pending = n.pending[1:]
	if len(n.pending) == 0 {
		n.pending = nil
		return nil
	}
	return n.pending[0]
}

// backlog returns the number of a cluster's changes for which the callback has not returned yet.
func (n *notifier) backlog(cluster string) (count int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, change := range n.pending {
		if change.cluster == cluster {
			count++
		}
	}
	return count
}
