package guard

import (
	"context"
	"time"
)

// jitter is how much a pause varies, so that many watches that failed together do not retry together.
const jitter = 0.1

// Backoff is a pause between attempts that doubles from Base to Limit and varies by 10 %. It is not safe for concurrent use.
type Backoff struct {
	Base, Limit time.Duration
	// Rand returns numbers in [0, 1).
	Rand func() float64

	last time.Duration
}

// Next returns the next pause. The one after it will be longer.
func (b *Backoff) Next() time.Duration {
	b.last = min(max(2*b.last, b.Base), b.Limit)
	return b.last + time.Duration(float64(b.last)*jitter*(2*b.Rand()-1))
}

// Reset starts over with the shortest pause.
func (b *Backoff) Reset() { b.last = 0 }

// Pause blocks for d. It returns false if the context ended first.
func Pause(ctx context.Context, d time.Duration) bool { return pauseUntil(ctx, d, nil) }

// pauseUntil is a Pause that also ends when it can receive from wake.
func pauseUntil(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	select {
	case <-time.After(d):
	case <-wake:
	case <-ctx.Done():
		return false
	}
	return true
}
