package failover

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// errMoved ends a call that must start again on another connection. clientv3 resumes its streams after an error with this code.
var errMoved = status.Error(codes.Unavailable, "failover: this etcd member does not answer, and another does")

// client is what a pool needs of its client. gRPC gives a balancer no such thing, so each call carries it.
type client struct {
	conn   *grpc.ClientConn
	logger func() *zap.Logger
}

// call is how a pool sees a request or a stream. It travels in the context.
type call struct {
	client client
	// cancel is nil if the call must not move.
	cancel context.CancelCauseFunc
	// renews is true for a stream of lease renewals.
	renews bool
	// messages is how many a stream has received in this round. unanswered is how many more it has sent than received.
	messages   atomic.Int64
	unanswered atomic.Int64

	// conn.endRound sets these, under the pool's lock.
	stays, wasUnanswered bool
}

func (c *call) canMove() bool { return c.cancel != nil }

type callKey struct{}

func callOf(ctx context.Context) *call {
	c, _ := ctx.Value(callKey{}).(*call)
	return c
}

// attach returns the context for a call that stays where it is.
func (c *call) attach(ctx context.Context) context.Context {
	return context.WithValue(ctx, callKey{}, c)
}

// attachMovable returns the context for a call that can move. The caller must call end.
func (c *call) attachMovable(ctx context.Context) context.Context {
	ctx, c.cancel = context.WithCancelCause(ctx)
	return c.attach(ctx)
}

// end releases the context of a call, and returns the error for its caller.
func (c *call) end(ctx context.Context, err error) error {
	if c.canMove() {
		c.cancel(nil)
	}
	return errorOf(ctx, err)
}

// errorOf returns errMoved if that is why a call has failed, and otherwise err.
func errorOf(ctx context.Context, err error) error {
	if err != nil && errors.Is(context.Cause(ctx), errMoved) {
		return errMoved
	}
	return err
}

// interceptor attaches a call to the context of each request and stream.
type interceptor struct {
	logger func() *zap.Logger
}

// unary repeats a read when it is moved. clientv3 would not do that for a transaction, or with its retries turned off.
func (i interceptor) unary(
	ctx context.Context, method string, request, response any, cc *grpc.ClientConn, next grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	// clientv3 makes a connection for a single maintenance call. It needs no probes, and so gets no call.
	if strings.HasPrefix(method, "/etcdserverpb.Maintenance/") {
		return next(ctx, method, request, response, cc, options...)
	}

	if isRead(request) {
		for range maxReadMoves {
			c := &call{client: client{cc, i.logger}}
			attempt := c.attachMovable(ctx)
			err := next(attempt, method, request, response, cc, options...)
			if !errors.Is(c.end(attempt, err), errMoved) {
				return err
			}
		}
	}

	c := &call{client: client{cc, i.logger}}
	return next(c.attach(ctx), method, request, response, cc, options...)
}

// isRead reports whether a request changes nothing. A login counts too, since clientv3 needs one to resume a stream.
func isRead(request any) bool {
	switch r := request.(type) {
	case *pb.RangeRequest, *pb.LeaseTimeToLiveRequest, *pb.LeaseLeasesRequest, *pb.MemberListRequest, *pb.AuthenticateRequest:
		return true
	case *pb.TxnRequest:
		return !slices.ContainsFunc(r.Success, isWrite) && !slices.ContainsFunc(r.Failure, isWrite)
	}
	return false
}

func isWrite(op *pb.RequestOp) bool {
	if txn := op.GetRequestTxn(); txn != nil {
		return !isRead(txn)
	}
	return op.GetRequestRange() == nil
}

// stream lets the two streams move that clientv3 resumes by itself.
func (i interceptor) stream(
	ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, next grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	c := &call{client: client{cc, i.logger}}
	switch method {
	case "/etcdserverpb.Watch/Watch":
		ctx = c.attachMovable(ctx)
	case "/etcdserverpb.Lease/LeaseKeepAlive":
		c.renews = true
		c.stays = true
		ctx = c.attachMovable(ctx)
	default:
		ctx = c.attach(ctx)
	}

	s, err := next(ctx, desc, cc, method, options...)
	if err != nil {
		return nil, c.end(ctx, err)
	}
	return stream{ClientStream: s, ctx: ctx, call: c}, nil
}

// stream records the messages of a call, and reports a move as errMoved. clientv3 would take a cancellation as final.
type stream struct {
	grpc.ClientStream
	ctx  context.Context
	call *call
}

func (s stream) SendMsg(m any) error {
	s.call.unanswered.Add(1)
	return errorOf(s.ctx, s.ClientStream.SendMsg(m))
}

func (s stream) RecvMsg(m any) error {
	if err := s.ClientStream.RecvMsg(m); err != nil {
		return s.call.end(s.ctx, err)
	}
	s.call.messages.Add(1)
	s.call.unanswered.Add(-1)
	return nil
}
