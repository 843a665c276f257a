package explore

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

	"github.com/stormwatch/stormwatch/harness/internal/etcd/intercept"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// retryTime is how long clientv3 repeats a read that fails at once: a hundred times, with pauses of 25 ms.
const retryTime = 2500 * time.Millisecond

// Refusal returns the error with which a client's interceptor refuses a request. wait is called if a read's caller has to wait for the end
// of its context: see [SkipRetries].
func Refusal(r request.Request, wait func(context.Context)) error {
	if !r.Writes() {
		return &readTimeout{wait}
	}
	_, err := intercept.Refuse(intercept.Call{Request: r})
	return status.Convert(err).Err()
}

// LoseResponse sends a request in a client's interceptor, and returns the error for its lost response, whatever etcd has answered.
func LoseResponse(ctx context.Context, send func() error) error {
	_, err := intercept.LoseResponse(intercept.Call{Apply: func(context.Context) (any, error) { return nil, send() }})
	if ctx.Err() != nil {
		return status.FromContextError(ctx.Err()).Err()
	}
	return err
}

// readTimeout is etcd's timeout, for a read that a plan has refused.
type readTimeout struct{ wait func(context.Context) }

func (*readTimeout) Error() string              { return rpctypes.ErrGRPCTimeout.Error() }
func (*readTimeout) Unwrap() error              { return rpctypes.ErrGRPCTimeout }
func (*readTimeout) GRPCStatus() *status.Status { return status.Convert(rpctypes.ErrGRPCTimeout) }

// SkipRetries is an interceptor that belongs between clientv3's and those of its user. clientv3 retries a read that times out a hundred
// times, and then returns ErrTimeout. So that one fault can fail a read, it gets that error, which has no gRPC status and is not retried.
// A read whose deadline would come during those retries ends with that deadline.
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
	if !isShort || method == pb.KV_Txn_FullMethodName { // clientv3 repeats no transaction
		return rpctypes.ErrTimeout
	}
	timeout.wait(ctx)
	return cmp.Or(ctx.Err(), context.DeadlineExceeded)
}

// clientRetries reports whether the calling goroutine is in a method of clientv3, and in its interceptor, which a user can replace.
func clientRetries() bool {
	frames := goroutine.Current().Frames
	calls := func(name string) bool {
		return slices.ContainsFunc(frames, func(f goroutine.Frame) bool {
			return strings.HasPrefix(f.Function, clientPackage) && strings.Contains(f.Function, name)
		})
	}
	return calls("(*retry") && calls("unaryClientInterceptor")
}
