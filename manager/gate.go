package manager

import (
	"cmp"
	"context"
	"net"
	"sync"
)

// gate admits calls that use a runtime's clients until it is shut. Shutting it refuses further calls and cancels the calls in flight. Once
// wait has returned, the clients are unused and can be closed.
type gate struct {
	// ctx ends when the gate is shut. Its cause is the error that was passed to shut.
	ctx    context.Context
	cancel context.CancelCauseFunc

	// mu makes sure that no call enters after ctx has ended, so that wait waits for every call.
	mu       sync.Mutex
	inFlight sync.WaitGroup
}

func newGate() *gate {
	g := &gate{}
	g.ctx, g.cancel = context.WithCancelCause(context.Background())
	return g
}

// callInGate runs call, unless the gate is shut. The call's context ends with ctx or when the gate is shut. If the call fails after the
// gate was shut, the error is the reason for shutting it.
func callInGate[T any](ctx context.Context, g *gate, call func(context.Context) (T, error)) (T, error) {
	var none T
	if err := g.enter(); err != nil {
		return none, err
	}
	defer g.inFlight.Done()
	ctx, end := g.join(ctx)
	defer end()
	result, err := call(ctx)
	return result, g.mapError(err)
}

// dialer wraps dial with callInGate, so that shutting the gate cancels and refuses dials.
func (g *gate) dialer(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		return callInGate(ctx, g, func(ctx context.Context) (net.Conn, error) { return dial(ctx, network, address) })
	}
}

// join returns a context that ends when ctx ends or the gate is shut. The caller must call end to release it.
func (g *gate) join(ctx context.Context) (joined context.Context, end func()) {
	joined, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(g.ctx, func() { cancel(g.reason()) })
	return joined, func() {
		stop()
		cancel(nil)
	}
}

// enter admits a call, or returns why the gate is shut. An admitted call must end with inFlight.Done.
func (g *gate) enter() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	err := g.reason()
	if err == nil {
		g.inFlight.Add(1)
	}
	return err
}

// reason returns why the gate is shut; nil if it is not.
func (g *gate) reason() error { return context.Cause(g.ctx) }

// mapError returns the gate's reason instead of a call's error if the gate has been shut.
func (g *gate) mapError(err error) error {
	if err == nil {
		return nil
	}
	return cmp.Or(g.reason(), err)
}

// shut closes the gate; only the first reason counts.
func (g *gate) shut(reason *ClusterGoneError) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cancel(reason)
}

// wait blocks until every call inside has left. The gate must be shut.
func (g *gate) wait() { g.inFlight.Wait() }
