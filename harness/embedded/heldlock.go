package embedded

import (
	"context"
	"errors"
	"sync"
)

// heldLock tracks whether a fault injector currently holds one of etcd's locks, so that callers can wait until it does.
type heldLock struct {
	mu   sync.Mutex    // guards held
	held chan struct{} // closed while the lock is held
}

func newHeldLock() *heldLock { return &heldLock{held: make(chan struct{})} }

// markHeld notes that the lock is held from now on.
func (h *heldLock) markHeld() {
	h.mu.Lock()
	defer h.mu.Unlock()
	close(h.held)
}

// releaseUnless records that the lock is about to be released, and returns true. If stay returns true, it instead returns false, and the
// caller must keep the lock. Both steps happen under one mutex, so whoever switches the failpoint on and then finds the lock held knows
// that it stays held until the failpoint is healed.
func (h *heldLock) releaseUnless(stay func() bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if stay() {
		return false
	}
	h.held = make(chan struct{})
	return true
}

var errStopped = errors.New("the member stopped")

// await blocks until the lock is held. It returns an error if ctx ends first, or done is closed.
func (h *heldLock) await(ctx context.Context, done <-chan struct{}) error {
	h.mu.Lock()
	held := h.held
	h.mu.Unlock()
	select {
	case <-held:
		return nil
	case <-done:
		return errStopped
	case <-ctx.Done():
		return ctx.Err()
	}
}
