package series

import (
	"context"
	"sync"

	"github.com/stormwatch/stormwatch/harness/internal/extensions/trials"
)

// trialsAtOnce is how many trials a Go test runs at once in real time.
const trialsAtOnce = 4

// OwnHost returns the host of a series in a Go test. No command runs that, so it has workers of its own.
func OwnHost() trials.Host[*Result] {
	borrowed := make(chan struct{}, trialsAtOnce-1)
	borrow := func(ctx context.Context) (func(), error) {
		select {
		case borrowed <- struct{}{}:
			return func() { <-borrowed }, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}

	return trials.Host[*Result]{Workers: trialsAtOnce, Borrow: borrow, RunEnded: func() {}, Checkpoint: func(*Result) {}}
}

// forEach calls f for 0 to n-1, with at most s.atOnce calls at a time. The caller's own worker takes part, so it never has to wait for a
// free one, and f may call forEach too.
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
