package run

import (
	"context"
	"sync/atomic"
)

// OtherClients describes the etcd clients that a user connects to a run's clusters besides the manager, as with "stormwatch lab".
type OtherClients struct {
	// Changed names the first key or lease of the workload or of a manager that one of these clients has changed. It is nil if there is
	// none.
	Changed atomic.Pointer[string]
}

type otherClientsKey struct{}

// WithOtherClients returns the context for a run that has other clients. Its managers must use the connections that it gives them.
func WithOtherClients(ctx context.Context, others *OtherClients) context.Context {
	return context.WithValue(ctx, otherClientsKey{}, others)
}

type writerStopKey struct{}

// WithWriterStop returns the context for a run that continues if a writer of the workload stops because another client has changed its
// key. The run then calls onStop with the reason, on the writer's goroutine. With any other context, the run ends at once.
func WithWriterStop(ctx context.Context, onStop func(error)) context.Context {
	return context.WithValue(ctx, writerStopKey{}, onStop)
}

// WriterStop returns the function that was passed to [WithWriterStop], or nil.
func WriterStop(ctx context.Context) func(error) {
	onStop, _ := ctx.Value(writerStopKey{}).(func(error))
	return onStop
}
