package members

import (
	"context"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// ErrStopped is the error of a call to a server that is stopping.
var ErrStopped = status.Error(codes.Unavailable, "the member is down")

// Calls tracks the gRPC calls that a server is handling. They must end before the server stops, because etcd panics if a call uses a closed
// database.
type Calls struct {
	ctx    context.Context // ends when the server is about to stop
	cancel context.CancelFunc

	mu     sync.Mutex // guards closed, and every Add to active
	closed bool
	active sync.WaitGroup
}

// NewCalls returns the calls of a server that is about to start.
func NewCalls() *Calls {
	c := new(Calls)
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Intercept is an interceptor that counts a call as under way until it returns.
func (c *Calls) Intercept(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return nil, ErrStopped
	}
	c.active.Add(1)
	c.mu.Unlock()
	defer c.active.Done()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	return handle(ctx, request)
}

// Close refuses further calls, interrupts those under way, and blocks until they have ended.
func (c *Calls) Close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()

	c.cancel()
	c.active.Wait()
}
