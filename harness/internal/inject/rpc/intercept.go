package rpc

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pingcap/failpoint"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/internal/client/wire"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
)

// This file has the interceptors that see every request of every manager, whether it was sent
// as gRPC or JSON. They keep statistics, and let a fault take over selected requests. The requests of control clients pass unchanged. Begin
// with [Requests] and [Requests.Trap].

// Requests intercepts the requests to one cluster. Its fields are set before use. It is safe for concurrent use.
type Requests struct {
	Run     *runstate.Run
	Cluster string
	// Compact compacts the cluster beyond the revision at which any watch could resume, and returns the compacted revision.
	Compact func(context.Context) (int64, error)
	// Disconnect closes the connections of a manager to a member.
	Disconnect func(manager int, member string)

	mu       sync.Mutex
	counting bool
	sites    []trial.Site
	stats    []Stats
	index    map[source]int // the index in stats for each manager and kind of request
	leases   []Lease
	watches  []*Watch // the open watches
	traps    []*trap
	observer func(c *Call, trapped bool)
}

// source is a manager and a kind of its requests.
type source struct {
	manager int
	kind    request.Kind
}

// Call is an intercepted request, as passed to a fault's [Action].
type Call struct {
	request.Request
	// Lease is the lease under which the request puts a key, or zero.
	Lease   int64
	Context context.Context
	// Apply lets etcd execute the request. For a message on a stream, Apply does nothing, and etcd receives the message afterwards unless
	// the action returns an error.
	Apply func(context.Context) (any, error)
}

// Action is what a fault does with a request. It returns the response.
type Action func(Call) (any, error)

type trap struct {
	manager int
	matches func(Call) bool
	action  Action
	lasting bool // the trap is not removed after it has caught a request
}

// Matcher returns a predicate for the requests that a fault aimed at kind may hit. Normally that is kind.Includes. But if the manager sent
// exactly this kind in the runs without a fault, only that kind matches. Otherwise the trial for Range:/shop/* could be wasted on
// Range:/shop/limit, which has its own trial.
func (r *Requests) Matcher(manager int, kind request.Kind) func(request.Kind) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, s := range r.sites {
		isOwn := s.Cluster == r.Cluster && s.Manager == manager
		if isOwn && s.Kind == kind {
			return func(other request.Kind) bool { return other == kind }
		}
	}
	return kind.Includes
}

// Trap passes the manager's next request of the given kind to action, unless remove is called first. remove reports whether the trap was
// still unused.
func (r *Requests) Trap(manager int, kind request.Kind, action Action) (remove func() (unused bool)) {
	return r.TrapIf(manager, kind, func(Call) bool { return true }, action)
}

// TrapIf is like [Requests.Trap], but the request must also satisfy condition. condition must not call methods of r.
func (r *Requests) TrapIf(manager int, kind request.Kind, condition func(Call) bool, action Action) (remove func() (unused bool)) {
	hasKind := r.Matcher(manager, kind)
	matches := func(c Call) bool { return hasKind(c.Kind) && condition(c) }
	return r.addTrap(&trap{manager: manager, matches: matches, action: action})
}

// TrapAll hands each request of the manager that meets a condition to an action, until remove is called. The condition gets one request at
// a time, and must not call r.
func (r *Requests) TrapAll(manager int, condition func(Call) bool, action Action) (remove func() bool) {
	return r.addTrap(&trap{manager: manager, matches: condition, action: action, lasting: true})
}

// Observe registers f to be called with each request that gets past its failpoints after [Requests.Count] was called. f may modify the
// call before a fault's action receives it.
func (r *Requests) Observe(f func(c *Call, trapped bool)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.observer = f
}

func (r *Requests) addTrap(t *trap) (remove func() bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.traps = append(r.traps, t)

	return func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		before := len(r.traps)
		r.traps = slices.DeleteFunc(r.traps, func(other *trap) bool { return other == t })
		return len(r.traps) < before
	}
}

func (r *Requests) takeTrap(matches func(*trap) bool) *trap {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.traps, matches)
	if i < 0 {
		return nil
	}
	t := r.traps[i]
	if !t.lasting {
		r.traps = slices.Delete(r.traps, i, i+1)
	}
	return t
}

// ServerOptions returns the options for a member's gRPC server.
func (r *Requests) ServerOptions(member string) []grpc.ServerOption {
	unary := func(ctx context.Context, message any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		held := r.arrive(ctx, member, info.FullMethod, message)
		return r.pass(ctx, info.FullMethod, message, held, func(ctx context.Context) (any, error) { return handle(ctx, message) })
	}
	streams := func(server any, s grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
		switch info.FullMethod {
		case pb.Watch_Watch_FullMethodName, pb.Lease_LeaseKeepAlive_FullMethodName:
			return r.serve(member, s, func(s grpc.ServerStream) error { return handle(server, s) })
		case pb.KV_RangeStream_FullMethodName:
			return r.serveRange(member, s, func(s grpc.ServerStream) error { return handle(server, s) })
		}
		held := r.arrive(s.Context(), member, info.FullMethod, nil)
		_, err := r.pass(s.Context(), info.FullMethod, nil, held, func(context.Context) (any, error) { return nil, handle(server, s) })
		return err
	}
	return []grpc.ServerOption{grpc.ChainUnaryInterceptor(unary), grpc.ChainStreamInterceptor(streams)}
}

// arrive evaluates the failpoints for a request that has just reached a member. It returns nil if the request has none. The creation of a
// watch never has any, because a watch's failpoints apply to its events; see [stream.SendMsg].
func (r *Requests) arrive(ctx context.Context, member, method string, message any) *point.Operation {
	if !hasFailpoints() {
		return nil
	}
	described, _ := request.OfCall(method, message)
	if described.Method == "" || described.Class() == request.Watch {
		return nil
	}
	paths := r.paths(member, wire.Caller(ctx), described.Kind)
	if len(paths) == 0 {
		return nil
	}
	return r.Run.Board.Arrive(time.Now(), paths...)
}

// pass handles one request. The request must first get past its failpoints, which held stands for, and only then can a trap catch it. apply
// lets etcd execute the request. method is empty for a message on a stream.
func (r *Requests) pass(
	ctx context.Context, method string, message any, held *point.Operation, apply func(context.Context) (any, error),
) (any, error) {
	if held == nil && !r.isNeeded() {
		return apply(ctx)
	}
	described, known := request.OfCall(method, message)
	manager := wire.Caller(ctx)
	if described.Method == "" || manager < 0 {
		return apply(ctx)
	}

	call := Call{Request: described, Lease: request.LeaseOf(message), Context: ctx, Apply: apply}
	trapped := call
	trapped.Apply = func(context.Context) (any, error) { return r.passTraps(manager, call) }
	if !known {
		return r.passFailpoints(held, trapped)
	}

	end := r.count(manager, call)
	response, err := r.passFailpoints(held, trapped)
	end(response, err)
	return response, err
}

// passTraps gives a request to a matching trap, or to etcd if there is none.
func (r *Requests) passTraps(manager int, c Call) (any, error) {
	r.mu.Lock()
	observer := r.observer
	r.mu.Unlock()

	t := r.takeTrap(func(t *trap) bool { return t.manager == manager && t.matches(c) })
	if observer != nil {
		observer(&c, t != nil)
	}
	if t != nil {
		return t.action(c)
	}
	return c.Apply(c.Context)
}

// isNeeded reports whether requests are being counted, or a trap may catch one.
func (r *Requests) isNeeded() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.counting || len(r.traps) > 0
}

// pointPrefix begins the name of every failpoint for a request.
const pointPrefix = "request/"

// hasFailpoints reports whether any failpoint for a request is enabled. That is much cheaper than looking up the failpoint of a particular
// request.
func hasFailpoints() bool {
	return slices.ContainsFunc(failpoint.List(), func(path string) bool { return strings.Contains(path, "/"+pointPrefix) })
}

// paths returns the enabled failpoints that apply to a request: the one for exactly this kind, those whose key pattern includes the kind,
// and the one for the whole method.
func (r *Requests) paths(member string, manager int, kind request.Kind) (paths []point.Path) {
	prefix := r.Run.Board.Path(r.Cluster, member, point.Name(pointPrefix+strconv.Itoa(manager)+"/"))
	for _, name := range failpoint.List() {
		text, found := strings.CutPrefix(name, string(prefix))
		if found && includes(text, kind) && r.Run.Board.On(point.Path(name)) {
			paths = append(paths, point.Path(name))
		}
	}
	return paths
}

// includes reports whether the kind of request that a failpoint names in text includes another kind.
func includes(text string, kind request.Kind) bool {
	method := request.Kind{Method: kind.Method}
	if text == kind.String() || text == method.String() {
		return true
	}
	wider, err := request.Parse(text, kind.Class())
	return err == nil && strings.HasPrefix(text, kind.Method+":") && wider.Includes(kind)
}

// passFailpoints waits while the failpoints hold a request, and then carries out their decision.
func (r *Requests) passFailpoints(held *point.Operation, c Call) (any, error) {
	if c.Class() == request.Read && held.Waits() {
		// Delay a read after executing it, so that keys can change between the read and a watch that follows it.
		response, err := c.Apply(c.Context)
		c.Apply = func(context.Context) (any, error) { return response, err }
	}

	switch kind, err := await(c.Context, held); kind {
	case point.Abandoned:
		return nil, err
	case point.Refuse:
		return Refuse(c)
	case point.Drop:
		return LoseResponse(c)
	case point.Fail:
		return r.Stall(c)
	}
	return c.Apply(c.Context)
}

// Timeout returns how long etcd waits for a request before it gives up, as its ServerConfig.ReqTimeout does.
func (r *Requests) Timeout() time.Duration { return 5*time.Second + 2*r.Run.Timing().Election }
