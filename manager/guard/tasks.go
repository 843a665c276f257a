package guard

import "sync"

// tasks is a sync.WaitGroup with the Go method that Go 1.25 added. It lets a copy of this package build with older versions of Go.
type tasks struct{ sync.WaitGroup }

// Go runs a function in a goroutine.
func (t *tasks) Go(run func()) {
	t.Add(1)
	go func() {
		defer t.Done()
		run()
	}()
}

// signal sends on a channel, unless that would block.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
