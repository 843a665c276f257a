package etcdtest

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// connections tracks the gRPC connections of a bubble, so that they can be closed for a library that has no Close.
type connections struct {
	all    sync.Map     // maps each *grpc.ClientConn to its number of requests, an *atomic.Int64
	open   atomic.Int64 // how many calls and streams are in progress
	frozen atomic.Bool
	dead   sync.Map // the set of tags that have been passed to disconnect

	bodyOver  atomic.Bool
	lateCalls atomic.Int64 // how many calls were made after the body returned, or on disconnected connections
}

// quickCalls is how many calls may take no virtual time after the body has returned or their process has exited. Each further call sleeps
// briefly, because a retry loop without a pause would otherwise stop virtual time.
const quickCalls = 1000

var errDisconnected = status.Error(codes.Canceled, "etcdtest: the process has exited")

// begin records the start of a call or a stream, and returns the request counter of its connection.
func (c *connections) begin(cc *grpc.ClientConn) *atomic.Int64 {
	counter, _ := c.all.LoadOrStore(cc, new(atomic.Int64))
	c.open.Add(1)
	if (c.bodyOver.Load() || c.isDead(cc)) && c.lateCalls.Add(1) > quickCalls {
		time.Sleep(10 * time.Millisecond)
	}
	return counter.(*atomic.Int64)
}

// requests returns the total number of requests on the connections that match.
func (c *connections) requests(matches func(*grpc.ClientConn) bool) (sum int) {
	for cc, counter := range c.all.Range {
		if matches(cc.(*grpc.ClientConn)) {
			sum += int(counter.(*atomic.Int64).Load())
		}
	}
	return sum
}

func (c *connections) allRequests() int {
	return c.requests(func(*grpc.ClientConn) bool { return true })
}

func (c *connections) dialOptions() []grpc.DialOption {
	return []grpc.DialOption{grpc.WithChainUnaryInterceptor(c.interceptUnary), grpc.WithChainStreamInterceptor(c.interceptStream)}
}

// freeze makes every call block from now on until its own context ends, so that callers do not see the cluster stop. It reports whether any
// call or stream is in progress.
func (c *connections) freeze() (inUse bool) {
	c.frozen.Store(true)
	return c.open.Load() > 0
}

func (c *connections) close() {
	for cc := range c.all.Range {
		_ = cc.(*grpc.ClientConn).Close() // fails only if the code under test has already closed it
	}
}

// disconnect simulates the exit of a process. It closes the connections whose target contains tag, and makes their present and future calls
// block until their contexts end. An empty tag matches all connections.
func (c *connections) disconnect(tag string) {
	c.dead.Store(tag, nil)
	for cc := range c.all.Range {
		if cc := cc.(*grpc.ClientConn); strings.Contains(cc.Target(), tag) {
			_ = cc.Close() // fails only if the code under test has already closed it
		}
	}
}

// hasExited reports whether the process with a tag has been disconnected.
func (c *connections) hasExited(tag string) bool {
	_, exited := c.dead.Load(tag)
	return exited && tag != ""
}

func (c *connections) isDead(cc *grpc.ClientConn) bool {
	for tag := range c.dead.Range {
		if strings.Contains(cc.Target(), tag.(string)) {
			return true
		}
	}
	return false
}

func (c *connections) waitIfFrozen(ctx context.Context, cc *grpc.ClientConn) {
	if c.frozen.Load() || c.isDead(cc) {
		<-ctx.Done()
	}
}

func (c *connections) interceptUnary(
	ctx context.Context, method string, request, response any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	requests := c.begin(cc)
	defer c.open.Add(-1)
	defer c.waitIfFrozen(ctx, cc)
	if c.isDead(cc) {
		return errDisconnected
	}
	requests.Add(1)
	return invoke(ctx, method, request, response, cc, options...)
}

func (c *connections) interceptStream(
	ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	requests := c.begin(cc)
	context.AfterFunc(ctx, func() { c.open.Add(-1) })
	defer c.waitIfFrozen(ctx, cc)
	if c.isDead(cc) {
		return nil, errDisconnected
	}
	s, err := open(ctx, desc, cc, method, options...)
	if err != nil {
		return nil, err
	}
	return trackedStream{ClientStream: s, ctx: ctx, conn: cc, connections: c, requests: requests}, nil
}

type trackedStream struct {
	grpc.ClientStream
	ctx         context.Context
	conn        *grpc.ClientConn
	connections *connections
	requests    *atomic.Int64
}

func (s trackedStream) SendMsg(m any) error {
	s.requests.Add(1)
	return s.ClientStream.SendMsg(m)
}

func (s trackedStream) RecvMsg(m any) error {
	defer s.connections.waitIfFrozen(s.ctx, s.conn)
	return s.ClientStream.RecvMsg(m)
}
