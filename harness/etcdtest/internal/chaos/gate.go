package chaos

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/explore"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// actionPause is the pause before each Put, Delete or Settle of the test. It lets the code under test react to the previous action, unless
// a fault delays that.
const actionPause = 10 * time.Millisecond

// These take the place of the method in the name of a point that is not a request.
const (
	eventMethod  = "event"
	settleMethod = "Settle"
)

// message is anything at which a fault can begin: a request, a watch event, or an action of the test (Put, Delete or Settle).
type message struct {
	client
	ctx          context.Context
	method, site string // the method and the call site, which together name its point
	key          string // identifies the key range or the lease that it is about
	traits       trait
	unconnected  bool // its client has no connection, so it cannot reach etcd
	obstructs    bool // its fault may keep the code from renewing a lease
	event        *event

	// The following fields are set only for requests.
	request         request.Request
	revision, lease int64
	wantsProgress   bool
	answeredLate    bool   // a fault delays the response on its stream
	chain           string // the result of identity
	repeats         int    // how many identical requests have directly preceded it without a pause

	send func() error
	// onRouted, if set, is called with the member that gRPC has chosen for a login, just before the login is sent.
	onRouted func(member string)
	// detach copies a unary request, and returns a function that sends the copy, even after the original call has returned.
	detach func() func(context.Context) (member, result string)
}

func (m *message) is(t trait) bool { return m.traits&t != 0 }

// String returns the message's method, keys and call site.
func (m *message) String() string {
	return strings.TrimSuffix(m.event.what+" at "+m.event.site, " at ")
}

// isNewWork reports whether a message writes, or creates a watch.
func (m *message) isNewWork() bool {
	if m.is(isAction) {
		return m.key != ""
	}
	return m.is(writes|isWatch) && !m.is(isRenewal)
}

// describeResult returns the result of a unary request for the story.
func (m *message) describeResult(response any, err error) string {
	switch {
	case err != nil && m.unconnected:
		// Show only the code, because gRPC's message for a failed connection would fill the line.
		return "not sent: " + status.Code(err).String()
	case err != nil:
		return reason(err)
	case m.is(writes) && m.event.fault != "":
		return describeWrite(response, nil)
	}
	return request.DescribeResult(response, nil)
}

// newMessage returns a message whose call site is that of the calling goroutine. Its send function does nothing until the caller replaces
// it.
func newMessage(ctx context.Context, from client, traits trait, method string, keys delivery.Range) *message {
	m := &message{client: from, ctx: ctx, traits: traits, method: method, key: request.Pattern(keys), send: func() error { return nil }}
	m.site = goroutine.CallSite()()
	m.event = &event{who: from.String(), what: method, site: m.site}
	if keys.Key != "" {
		m.event.what += " " + keys.String()
	}
	return m
}

// newRequest returns the message of a request. method is gRPC's full name.
func newRequest(ctx context.Context, from client, traits trait, method string, body any) *message {
	described, _ := request.Of(body)
	m := newMessage(ctx, from, traits, cmp.Or(described.Method, path.Base(method)), described.Keys)
	m.event.result = "no response"
	m.request, _ = request.OfCall(method, body)
	if m.request.Writes() {
		m.traits |= writes
	}
	if m.request.Writes() && path.Dir(method) == path.Dir(pb.KV_Put_FullMethodName) {
		m.traits |= writesKeys
	}
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= maxDeadline {
		m.traits |= hasDeadline
	}

	switch body := body.(type) {
	case *pb.RangeRequest:
		m.revision = body.GetRevision()
	case *pb.WatchCreateRequest:
		m.revision = body.GetStartRevision()
		m.wantsProgress = body.GetProgressNotify()
	case interface{ GetID() int64 }:
		m.lease = body.GetID()
	}
	if m.is(isRenewal) {
		m.key = fmt.Sprint(m.lease)
		m.event.routine = true
	}
	if m.revision > 0 {
		m.traits |= hasRevision
		m.event.revision = m.revision
	}
	return m
}

// Act gives the plan a chance to begin a fault before the test's own Put, Delete or Settle.
func (r *Run) Act(c *harness.Cluster, method, key string) {
	time.Sleep(actionPause)
	m := newMessage(r.ctx, client{cluster: c}, isAction, method, delivery.Range{Key: key})
	m.event.site = r.env.TestSite()
	_ = r.pass(m) // only faults on requests return an error
}

// DialOptions returns the interceptors through which the run sees a client's messages, and injects faults into them.
func (r *Run) DialOptions() []grpc.DialOption {
	return []grpc.DialOption{grpc.WithChainUnaryInterceptor(r.interceptUnary), grpc.WithChainStreamInterceptor(r.interceptStream)}
}

// locate returns the client of a call, and remembers its connection. It returns false if the call gets no faults.
func (r *Run) locate(cc *grpc.ClientConn, method string) (from client, ok bool) {
	if r.env.Locate == nil { // Begin has not been called, since the cluster is still starting
		return from, false
	}
	from.cluster, from.number = r.env.Locate(cc)
	if from.cluster == nil {
		return from, false
	}

	r.locked(func() { r.conns[cc] = true })
	return from, explore.IsEtcdMethod(method)
}

func (r *Run) interceptUnary(
	ctx context.Context, method string, body, response any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	from, ok := r.locate(cc, method)
	if !ok {
		return invoke(ctx, method, body, response, cc, options...)
	}
	if method == pb.Auth_Authenticate_FullMethodName {
		return r.passLogin(ctx, from, cc, options, func(options ...grpc.CallOption) error {
			return invoke(ctx, method, body, response, cc, options...)
		})
	}

	m := newRequest(ctx, from, isUnary, method, body)
	var answered time.Time
	m.send = func() error {
		var to peer.Peer
		err := invoke(ctx, method, body, response, cc, withPeer(options, &to)...)
		answered = time.Now()
		member := from.memberAt(&to)
		r.locked(func() { r.setMember(m.event, member) })

		r.noteResult(m.event, m.describeResult(response, err))
		if err == nil && m.is(writesKeys) {
			r.sendOvertaken(from)
		}
		return err
	}
	m.detach = func() func(context.Context) (string, string) {
		body := proto.Clone(body.(proto.Message))
		response := proto.Clone(response.(proto.Message))
		return func(ctx context.Context) (string, string) {
			var to peer.Peer
			err := invoke(ctx, method, body, response, cc, grpc.Peer(&to))
			return from.memberAt(&to), describeWrite(response, err)
		}
	}

	r.pace(m)
	m.unconnected = !awaitConnection(ctx, cc, options)
	err := r.pass(m)
	if err != nil {
		r.observer.onError()
	}
	if err == nil {
		r.noteLease(from, body, response, answered)
		r.noteAnswer(m, response)
	} else if ctx.Err() == nil && !m.unconnected {
		r.noteAnswer(m, nil)
	}
	return err
}

// awaitConnection waits for a connection as gRPC would, and reports whether a request can be sent. Waiting here means that a request which
// waits out an outage reaches its point afterwards, where a second fault can hit the recovery. Attempts that fail during the outage are not
// points.
func awaitConnection(ctx context.Context, cc *grpc.ClientConn, options []grpc.CallOption) bool {
	failFast := true
	for _, option := range options {
		if option, ok := option.(grpc.FailFastCallOption); ok {
			failFast = option.FailFast
		}
	}

	for ctx.Err() == nil {
		state := cc.GetState()
		switch {
		case state == connectivity.Ready:
			return true
		case state == connectivity.Shutdown, state == connectivity.TransientFailure && failFast:
			return false
		case state == connectivity.Idle:
			cc.Connect()
		}
		cc.WaitForStateChange(ctx, state)
	}
	return false
}
