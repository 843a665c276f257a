package explore

import (
	"context"
	"regexp"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/internal/inject/rpc"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// call is one request to etcd, which waits for its step if a caller of the race made it.
type call struct {
	caller   *caller
	conn     *grpc.ClientConn // nil for a request from AwaitStep, which gets no faults
	method   string           // the full gRPC method name
	request  any
	response any // what the response is read into; nil on a stream
	site     func() string

	due     time.Time // when half of the request's timeout has passed; zero if it has none
	arrival int       // the number of steps completed when the request arrived
	watcher uint64    // for a watch, the goroutine that waits for its creation
	late    bool      // a Delayed write, whose caller has already got a timeout
	fault   chan Fault
	result  string
}

var etcdMethodRE = regexp.MustCompile(`^/(etcdserverpb|v3lockpb|v3electionpb)\.`)

// IsEtcdMethod reports whether the full name of a gRPC method is one of etcd's.
func IsEtcdMethod(method string) bool { return etcdMethodRE.MatchString(method) }

// DialOptions returns the options that make a client hold back each request of a caller until the race schedules it.
func (r *Run) DialOptions() []grpc.DialOption {
	return []grpc.DialOption{grpc.WithChainUnaryInterceptor(r.interceptUnary), grpc.WithChainStreamInterceptor(r.interceptStream)}
}

// currentCaller returns the caller to which the current goroutine belongs, or nil. Goroutines inherit their caller through a profiler
// label.
func (r *Run) currentCaller() *caller {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.callers[goroutine.Label(callerLabel)]
}

func (r *Run) interceptUnary(
	ctx context.Context, method string, request, response any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	send := func() error { return invoke(ctx, method, request, response, cc, options...) }
	if !IsEtcdMethod(method) || ctx.Value(faultKey{}) != nil {
		return send()
	}
	c := &call{caller: r.currentCaller(), conn: cc, method: method, request: request, response: response, site: goroutine.CallSite()}
	return r.pass(ctx, c, send)
}

// AwaitStep blocks until the race schedules request as a step. It is for requests that do not go through a gRPC client, and get no faults.
// It returns at once if the current goroutine belongs to no caller.
func (r *Run) AwaitStep(request any) {
	c := &call{caller: r.currentCaller(), request: request, site: goroutine.CallSite(), result: "ok"}
	if r.enqueue(context.Background(), c) {
		<-c.fault
	}
}

// pass blocks until the race schedules the call, and then sends it or applies the step's fault.
func (r *Run) pass(ctx context.Context, c *call, send func() error) error {
	fault := noFault
	if ctx.Err() == nil && r.enqueue(ctx, c) {
		select {
		case fault = <-c.fault:
		case <-ctx.Done(): // send will fail without reaching etcd
			r.locked(func() { c.caller.race.remove(c) })
		}
	}

	sendAndNote := func() error {
		err := send()
		r.noteResult(c, err)
		return err
	}
	if c.caller == nil {
		return sendAndNote()
	}
	return r.perform(ctx, c, fault, sendAndNote)
}

func (r *Run) noteResult(c *call, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c.result = request.DescribeResult(c.response, err)
	r.noteLeases(c, c.response)

	if c.fault != nil {
		r.noteReach(c, err)
	}
	if r.quietStep != nil && r.quietStep.caller != c.caller {
		r.quietStep = nil
	}
}

// enqueue adds a call to the race's waiting requests. It returns false if the call is not to be scheduled, because it has no caller, its
// caller was killed, or its caller's race is over.
func (r *Run) enqueue(ctx context.Context, c *call) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.caller != nil && c.caller.isDead() {
		return false
	}

	r.noteLeases(c, c.request)
	if c.caller == nil || c.caller.race != r.race {
		r.noteUnordered(c)
		return false
	}

	if deadline, ok := ctx.Deadline(); ok {
		c.due = time.Now().Add(time.Until(deadline) / 2)
	}
	c.arrival = r.cursor.steps
	c.fault = make(chan Fault, 1)
	c.caller.conns[c.conn] = true
	r.noteHandover(c)
	r.race.waiting = append(r.race.waiting, c)
	r.race.notify()
	return true
}

func (r *Run) interceptStream(
	ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	s, err := open(ctx, desc, cc, method, options...)
	if err != nil {
		return nil, err
	}
	return &stream{ClientStream: s, ctx: ctx, run: r, conn: cc, method: method}, nil
}

// stream wraps a gRPC stream, and schedules the messages that a caller waits for as steps. Background lease renewals are not scheduled.
type stream struct {
	grpc.ClientStream
	ctx    context.Context
	run    *Run
	conn   *grpc.ClientConn
	method string
}

// SendMsg sends a message. If the message counts as a step, SendMsg first waits until the race schedules it.
func (s *stream) SendMsg(m any) error {
	send := func() error { return s.ClientStream.SendMsg(m) }
	c := &call{conn: s.conn, method: s.method, request: m, site: goroutine.CallSite()}
	switch m := m.(type) {
	case *pb.RangeRequest:
		c.caller = s.run.currentCaller()
	case *pb.WatchRequest:
		if m.GetCreateRequest() == nil {
			return send()
		}
		c.request = m.GetCreateRequest()
		s.run.findWatcher(c)
	case *pb.LeaseKeepAliveRequest:
		if c.site() != "" && !isClientGoroutine() {
			c.caller = s.run.currentCaller()
		}
		if c.caller == nil && s.run.isOrphaned(m.GetID()) {
			return nil
		}
	default:
		return send()
	}
	return s.run.pass(s.ctx, c, send)
}

// RecvMsg receives a message. The message may wake any caller, so the next request must not be reported as a [Handover].
func (s *stream) RecvMsg(m any) error {
	defer s.run.locked(func() { s.run.quietStep = nil })
	return s.ClientStream.RecvMsg(m)
}

// isClientGoroutine reports whether clientv3 has started the calling goroutine.
func isClientGoroutine() bool {
	return strings.HasPrefix(goroutine.Current().Creator.Function, rpc.ClientPackage)
}
