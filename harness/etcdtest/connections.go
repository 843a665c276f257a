package etcdtest

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
)

// connections tracks the gRPC connections of a bubble, so that they can be closed for a library that has no Close.
type connections struct {
	all    sync.Map     // the keys are *grpc.ClientConn
	open   atomic.Int64 // calls and streams
	frozen atomic.Bool

	bodyOver  atomic.Bool
	lateCalls atomic.Int64 // since the body is over
}

// quickCalls is how many calls after the body take no time. The others do, or else a loop without a pause would stop the clock.
const quickCalls = 1000

// begin notes a call or a stream.
func (c *connections) begin(cc *grpc.ClientConn) {
	c.all.Store(cc, nil)
	c.open.Add(1)
	if c.bodyOver.Load() && c.lateCalls.Add(1) > quickCalls {
		time.Sleep(10 * time.Millisecond)
	}
}

func (c *connections) dialOptions() []grpc.DialOption {
	return []grpc.DialOption{grpc.WithChainUnaryInterceptor(c.interceptUnary), grpc.WithChainStreamInterceptor(c.interceptStream)}
}

// freeze keeps each call from returning before its own context ends. It reports whether any call or stream is open.
func (c *connections) freeze() (inUse bool) {
	c.frozen.Store(true)
	return c.open.Load() > 0
}

func (c *connections) close() {
	for cc := range c.all.Range {
		_ = cc.(*grpc.ClientConn).Close() // its owner may have closed it
	}
}

func (c *connections) waitIfFrozen(ctx context.Context) {
	if c.frozen.Load() {
		<-ctx.Done()
	}
}

func (c *connections) interceptUnary(
	ctx context.Context, method string, request, response any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	c.begin(cc)
	defer c.open.Add(-1)
	defer c.waitIfFrozen(ctx)
	return invoke(ctx, method, request, response, cc, options...)
}

func (c *connections) interceptStream(
	ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	c.begin(cc)
	context.AfterFunc(ctx, func() { c.open.Add(-1) })
	defer c.waitIfFrozen(ctx)
	s, err := open(ctx, desc, cc, method, options...)
	if err != nil {
		return nil, err
	}
	return trackedStream{ClientStream: s, ctx: ctx, connections: c}, nil
}

type trackedStream struct {
	grpc.ClientStream
	ctx         context.Context
	connections *connections
}

func (s trackedStream) RecvMsg(m any) error {
	defer s.connections.waitIfFrozen(s.ctx)
	return s.ClientStream.RecvMsg(m)
}
