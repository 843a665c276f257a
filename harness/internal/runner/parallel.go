package runner

import "context"

// waiting limits how many finished results may wait for an earlier one that is not finished: waiting times atOnce.
const waiting = 16

// ParallelInOrder calls do for 0 to n-1, with at most atOnce calls in parallel, and passes the results to each in order, as early as
// possible. When ctx ends or each returns false, it starts no more calls and cancels the running ones. each is never called again after
// returning false. ParallelInOrder waits for every call that it started.
func ParallelInOrder[T any](ctx context.Context, atOnce, n int, do func(context.Context, int) T, each func(int, T) (more bool)) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	begun := make(chan chan T, waiting*atOnce)
	go func() {
		defer close(begun)
		free := make(chan struct{}, atOnce)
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
			begun <- done
		}
	}()
	i, more := 0, true
	for done := range begun {
		result := <-done
		if more && !each(i, result) {
			more = false
			cancel()
		}
		i++
	}
}
