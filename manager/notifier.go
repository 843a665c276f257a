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

func (a *notifier) add(cluster string, v View) {
	if a.call == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	next := notification{cluster, v}
	a.pending = append(a.pending, next)
	if len(a.pending) == 1 {
		a.wg.Go(func() { a.run(next) })
	}
}

func (a *notifier) run(next notification) {
	for more := true; more; next, more = a.pop() {
		a.call(next.cluster, next.view)
	}
}

// pop drops the change just announced and returns the next one, if any.
func (a *notifier) pop() (next notification, more bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pending = a.pending[1:]
	if len(a.pending) == 0 {
		return notification{}, false
	}
	return a.pending[0], true
}
