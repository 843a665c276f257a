package manager

import "sync"

// notifier calls Config.OnChange with changes, one at a time and in the order in which they were added. It uses a separate goroutine, so
// that the callback never blocks a watch.
type notifier struct {
	call func(cluster string, v View)
	// wg tracks the goroutine, which runs while changes are pending.
	wg sync.WaitGroup

	// mu guards pending. The first change stays there during its call.
	mu      sync.Mutex
	pending []notification
}

type notification struct {
	cluster string
	view    View
}

func (n *notifier) add(cluster string, v View) {
	if n.call == nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	next := notification{cluster, v}
	n.pending = append(n.pending, next)
	if len(n.pending) == 1 {
		n.wg.Go(func() { n.run(next) })
	}
}

func (n *notifier) run(next notification) {
	for more := true; more; next, more = n.pop() {
		n.call(next.cluster, next.view)
	}
}

// pop drops the change just announced and returns the next one, if any.
func (n *notifier) pop() (next notification, more bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.pending = n.pending[1:]
	if len(n.pending) == 0 {
		return notification{}, false
	}
	return n.pending[0], true
}
