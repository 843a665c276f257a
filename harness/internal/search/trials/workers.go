package trials

import (
	"context"
	"sync"
)

// trialsAtOnce is how many trials a Go test runs at once in real time.
const trialsAtOnce = 4

// OwnHost returns the host for a series that runs in a Go test. There is no command to borrow workers from, so the host has its own pool.
func OwnHost() Host[*Result] {
	borrowed := make(chan struct{}, trialsAtOnce-1)
	borrow := func(ctx context.Context) (func(), error) {
		select {
		case borrowed <- struct{}{}:
			return func() { <-borrowed }, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}

	return Host[*Result]{Workers: trialsAtOnce, Borrow: borrow, RunEnded: func() {}, Checkpoint: func(*Result) {}}
}

// forEach calls f for 0 to n-1, with at most s.atOnce calls at a time. The calling goroutine makes calls too, so forEach makes progress
// even if no other worker is free, and f may itself call forEach.
func (s *series) forEach(n int, f func(i int)) {
	jobs := make(chan int, n)
	for i := range n {
		jobs <- i
	}
	close(jobs)

	work := func() {
		for i := range jobs {
			f(i)
		}
	}

	var others sync.WaitGroup
	defer others.Wait()
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()

	for range min(n, s.atOnce) - 1 {
		others.Go(func() {
			if release, err := s.Host.Borrow(ctx); err == nil {
				defer release()
				work()
			}
		})
	}
	work()
}
