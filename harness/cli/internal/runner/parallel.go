package runner

import "context"

// backlogFactor limits how many finished results may wait for an earlier one that is not finished: backlogFactor times workers.
const backlogFactor = 16

// ParallelInOrder calls do for 0 to n-1, with at most workers calls in parallel, and passes the results to each in order, as early as
// possible. When ctx ends or each returns false, it starts no more calls and cancels the running ones. each is never called again after
// returning false. ParallelInOrder waits for every call that it started.
func ParallelInOrder[T any](ctx context.Context, workers, n int, do func(context.Context, int) T, each func(int, T) (more bool)) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	pending := make(chan chan T, backlogFactor*workers)
	go func() {
		defer close(pending)
		free := make(chan struct{}, workers)
		for i := range n {
			select {
			case free <- struct{}{}:
			case <-ctx.Done():
			}
			if ctx.Err() != nil {
				return
			}
			done := make(chan T, 1)
			go func() {
				result := do(ctx, i)
				<-free
				done <- result
			}()
			pending <- done
		}
	}()
	i, more := 0, true
	for done := range pending {
		result := <-done
		if more && !each(i, result) {
			more = false
			cancel()
		}
		i++
	}
}
