package runstate

import (
	"context"
	"sync/atomic"
)

// OtherClients describes the etcd clients that a user connects to a run's clusters besides the manager, as with "stormwatch lab".
type OtherClients struct {
	// Changed names the first key or lease of a manager that one of these clients has changed. It is nil if there is none.
	Changed atomic.Pointer[string]
}

type otherClientsKey struct{}

// WithOtherClients returns the context for a run that has other clients. Its managers must use the connections that it gives them.
// The context must also be from [WithWorkloadChange].
func WithOtherClients(ctx context.Context, others *OtherClients) context.Context {
	return context.WithValue(ctx, otherClientsKey{}, others)
}

type workloadChangeKey struct{}

// WithWorkloadChange returns the context for a run in which the user may change the workload's keys by hand. The run calls onChange, on any
// goroutine, with a description of each such change. The run also continues if the change stops a writer of the workload. With any other
// context, a stopped writer ends the run at once.
func WithWorkloadChange(ctx context.Context, onChange func(string)) context.Context {
	return context.WithValue(ctx, workloadChangeKey{}, onChange)
}

// OnWorkloadChange returns the function that was passed to [WithWorkloadChange], or nil.
func OnWorkloadChange(ctx context.Context) func(string) {
	onChange, _ := ctx.Value(workloadChangeKey{}).(func(string))
	return onChange
}
