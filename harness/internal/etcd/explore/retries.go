package explore

import (
	"context"
	"errors"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// ErrReadTimeout is etcd's timeout, for a read that a plan has refused.
var ErrReadTimeout error = readTimeout{}

type readTimeout struct{}

func (readTimeout) Error() string              { return rpctypes.ErrGRPCTimeout.Error() }
func (readTimeout) Unwrap() error              { return rpctypes.ErrGRPCTimeout }
func (readTimeout) GRPCStatus() *status.Status { return status.Convert(rpctypes.ErrGRPCTimeout) }

// SkipRetries is an interceptor that belongs between clientv3's and those of its user. clientv3 retries a read that times out a hundred
// times, and then returns ErrTimeout. So that one fault can fail a read, it gets that error, which has no gRPC status and is not retried.
func SkipRetries(
	ctx context.Context, method string, request, response any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	err := invoke(ctx, method, request, response, cc, options...)
	if errors.Is(err, ErrReadTimeout) && clientRetries() {
		return rpctypes.ErrTimeout
	}
	return err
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
