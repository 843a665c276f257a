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
	"github.com/stormwatch/stormwatch/harness/internal/extensions/gotests/explore"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// actionPause comes before each action of the test. The code gets to react to the one before, unless a fault delays it.
const actionPause = 10 * time.Millisecond

// These stand for the method in the points that are no request.
const (
	eventMethod  = "event"
	settleMethod = "Settle"
)

// message is a request, an event, or an action of the test.
type message struct {
	client
	ctx          context.Context
	method, site string // they name its point
	key          string // the same for all messages about one thing
	traits       trait
	unconnected  bool // it cannot reach etcd
	obstructs    bool // its fault may keep the code from renewing a lease
	event        *event

	// These are only for requests.
	request         request.Request
	revision, lease int64
	wantsProgress   bool
	answeredLate    bool   // a fault delays the response on its stream
	chain           string // its identity
	repeats         int    // how many of the same have come before it without a pause

	send func() error
	// onRouted, if set, gets the member of a login before that is sent.
	onRouted func(member string)
	// detach copies a unary request, and returns a function that sends the copy whatever has become of its caller.
	detach func() func(context.Context) (member, result string)
}

func (m *message) is(t trait) bool { return m.traits&t != 0 }

// String returns its method, keys and line.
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
		return "not sent: " + status.Code(err).String() // gRPC's text fills a line
	case err != nil:
		return reason(err)
	case m.is(writes) && m.event.fault != "":
		return describeWrite(response, nil)
	}
	return explore.DescribeResult(response, nil)
}

// newMessage returns a message of the calling goroutine, for which sending does nothing.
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

// Act is the point before an action of the test.
func (r *Run) Act(c *harness.Cluster, method, key string) {
	time.Sleep(actionPause)
	m := newMessage(r.ctx, client{cluster: c}, isAction, method, delivery.Range{Key: key})
	m.event.site = r.env.TestSite()
	_ = r.pass(m) // no fault fails an action
}

// DialOptions make points of a client's messages.
func (r *Run) DialOptions() []grpc.DialOption {
	return []grpc.DialOption{grpc.WithChainUnaryInterceptor(r.interceptUnary), grpc.WithChainStreamInterceptor(r.interceptStream)}
}

// locate returns the client of a call, and remembers its connection. It returns false if the call gets no faults.
func (r *Run) locate(cc *grpc.ClientConn, method string) (from client, ok bool) {
	if r.env.Locate == nil { // the cluster is still starting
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

// awaitConnection waits as gRPC would, and reports whether a request can be sent. So a request that waits out an outage has its point in
// the recovery, and the attempts that fail meanwhile have none.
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
