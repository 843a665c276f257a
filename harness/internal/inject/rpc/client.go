package rpc

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// ClientPackage is how the names of clientv3's functions begin in a stack trace.
const ClientPackage = "go.etcd.io/etcd/client/v3."

// retryTime is how long clientv3 retries a read that keeps failing immediately: a hundred times, with pauses of 25 ms.
const retryTime = 2500 * time.Millisecond

// Refusal returns the error with which a client-side interceptor refuses a request. For a read, [SkipRetries] may later call wait to block
// until the request's context ends.
func Refusal(r request.Request, wait func(context.Context)) error {
	if !r.Writes() {
		return &readTimeout{wait}
	}
	_, err := Refuse(Call{Request: r})
	return status.Convert(err).Err()
}

// DropResponse calls send, discards etcd's response, and returns the error that a client gets when a response is lost. It is for
// client-side interceptors.
func DropResponse(ctx context.Context, send func() error) error {
	_, err := LoseResponse(Call{Apply: func(context.Context) (any, error) { return nil, send() }})
	if ctx.Err() != nil {
		return contextError(ctx)
	}
	return err
}

// readTimeout is etcd's timeout error, marked so that [SkipRetries] recognizes it as an injected fault on a read.
type readTimeout struct{ wait func(context.Context) }

func (*readTimeout) Error() string              { return rpctypes.ErrGRPCTimeout.Error() }
func (*readTimeout) Unwrap() error              { return rpctypes.ErrGRPCTimeout }
func (*readTimeout) GRPCStatus() *status.Status { return status.Convert(rpctypes.ErrGRPCTimeout) }

// SkipRetries is an interceptor that lets a single injected fault fail a read. It must be chained after clientv3's retry interceptor, and
// before the user's.
//
// clientv3 retries a read that times out a hundred times, and then returns ErrTimeout. SkipRetries returns ErrTimeout at once, which has no
// gRPC status and so is not retried. If the read's deadline would have expired during those retries, it waits for the deadline instead.
func SkipRetries(
	ctx context.Context, method string, body, response any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	err := invoke(ctx, method, body, response, cc, options...)
	timeout, refused := errors.AsType[*readTimeout](err)
	if !refused || !clientRetries() {
		return err
	}

	deadline, hasDeadline := ctx.Deadline()
	isShort := hasDeadline && time.Until(deadline) < retryTime
	if !isShort || method == pb.KV_Txn_FullMethodName { // clientv3 never retries a transaction
		return rpctypes.ErrTimeout
	}
	timeout.wait(ctx)
	return cmp.Or(ctx.Err(), context.DeadlineExceeded)
}

// clientRetries reports whether clientv3 would retry the current request. That requires both clientv3's retry wrapper and its interceptor
// on the stack, since a user can bypass the first or replace the second.
func clientRetries() bool {
	frames := goroutine.Current().Frames
	calls := func(name string) bool {
		return slices.ContainsFunc(frames, func(f goroutine.Frame) bool {
			return strings.HasPrefix(f.Function, ClientPackage) && strings.Contains(f.Function, name)
		})
	}
	return calls("(*retry") && calls("unaryClientInterceptor")
}
