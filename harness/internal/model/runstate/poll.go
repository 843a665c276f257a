package runstate

import (
	"context"
	"time"
)

// PollUntil calls done at once, and then once every interval, until it returns true. If ctx ends first, it returns the error of ctx.
func PollUntil(ctx context.Context, every time.Duration, done func() bool) error {
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	for !done() {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// Poll calls f at once, and then once every interval until ctx ends.
func Poll(ctx context.Context, every time.Duration, f func()) {
	_ = PollUntil(ctx, every, func() bool { f(); return false })
}
