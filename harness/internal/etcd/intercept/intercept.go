// Package intercept sits in the gRPC servers of a cluster's members, where it sees the requests of every manager, in gRPC or JSON. It keeps
// statistics of them, and can hand one request to a fault. The requests of control clients pass untouched.
package intercept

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

	"github.com/stormwatch/stormwatch/harness/internal/extensions/trials/trial"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/point"
	"github.com/stormwatch/stormwatch/harness/wire"
)

// Requests intercepts the requests to one cluster. Its fields are set before use. It is safe for concurrent use.
type Requests struct {
	Run     *run.Run
	Cluster string
	// Compact compacts the cluster beyond the revision at which any watch could resume, and returns the compacted revision.
	Compact func(context.Context) (int64, error)
	// Disconnect closes the connections of a manager to a member.
	Disconnect func(manager int, member string)

	mu       sync.Mutex
	counting bool
	sites    []trial.Site
	stats    []Stats
	index    map[source]int // into stats
	leases   []Lease
	watches  []*Watch // the open ones
	traps    []*trap
	observer func(c *Call, trapped bool)
}

// source is a manager and a kind of its requests.
type source struct {
	manager int
	kind    request.Kind
}

// Call is a request that a fault has got.
type Call struct {
	request.Request
	// Lease is the lease under which it puts a key, or zero.
	Lease   int64
	Context context.Context
	// Apply lets etcd carry the request out. For a request on a stream it does nothing: etcd gets that unless the action fails.
	Apply func(context.Context) (any, error)
}

// Action is what a fault does with a request. It returns the response.
type Action func(Call) (any, error)

type trap struct {
	manager int
	matches func(Call) bool
	action  Action
	lasting bool // it stays after a hit
}

// Matcher returns the test for the requests that a fault of a kind may hit. A kind that the manager had in the healthy runs stands only
// for itself, so that the trial of Range:/shop/* is not spent on Range:/shop/limit, which has its own.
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

// Trap hands the manager's next request of a kind to an action, unless remove is called first.
func (r *Requests) Trap(manager int, kind request.Kind, action Action) (remove func() (unused bool)) {
	return r.TrapIf(manager, kind, func(Call) bool { return true }, action)
}

// TrapIf is Trap for the next such request that meets a condition, which must not call r.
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

// Observe calls f with each request that arrives after [Requests.Count]. f may change the call that a fault gets.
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
		return r.pass(ctx, member, info.FullMethod, message, func(ctx context.Context) (any, error) { return handle(ctx, message) })
	}
	streams := func(server any, s grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
		switch info.FullMethod {
		case pb.Watch_Watch_FullMethodName, pb.Lease_LeaseKeepAlive_FullMethodName:
			return r.serve(member, s, func(s grpc.ServerStream) error { return handle(server, s) })
		}
		_, err := r.pass(s.Context(), member, info.FullMethod, nil, func(context.Context) (any, error) { return nil, handle(server, s) })
		return err
	}
	return []grpc.ServerOption{grpc.ChainUnaryInterceptor(unary), grpc.ChainStreamInterceptor(streams)}
}

// pass takes a request past the traps and its fault point. method is empty for a message on a stream.
func (r *Requests) pass(ctx context.Context, member, method string, message any, apply func(context.Context) (any, error)) (any, error) {
	r.mu.Lock()
	needed := r.counting || len(r.traps) > 0
	observer := r.observer
	r.mu.Unlock()
	if !needed && !hasFailpoints() {
		return apply(ctx)
	}
	described, known := request.OfCall(method, message)
	manager := wire.Caller(ctx)
	if described.Method == "" || manager < 0 {
		return apply(ctx)
	}
	call := Call{Request: described, Lease: request.LeaseOf(message), Context: ctx, Apply: apply}
	action := r.actionAt(r.path(member, manager, described.Kind))
	t := r.takeTrap(func(t *trap) bool { return t.manager == manager && t.matches(call) })
	if t != nil {
		action = t.action
	}
	if observer != nil {
		observer(&call, t != nil)
	}
	if !known {
		return action(call)
	}

	end := r.count(manager, call)
	response, err := action(call)
	end(response, err)
	return response, err
}

// pointPrefix begins the name of a request's fault point.
const pointPrefix = "request/"

// hasFailpoints reports whether the fault point of any request is on. That is much cheaper than finding a request's point.
func hasFailpoints() bool {
	return slices.ContainsFunc(failpoint.List(), func(path string) bool { return strings.Contains(path, "/"+pointPrefix) })
}

// path returns the fault point for a kind of request, or one that includes it if only that is on.
func (r *Requests) path(member string, manager int, kind request.Kind) point.Path {
	path := func(k request.Kind) point.Path {
		return r.Run.Board.Path(r.Cluster, member, point.Name(pointPrefix+strconv.Itoa(manager)+"/"+k.String()))
	}
	if own := path(kind); r.Run.Board.On(own) {
		return own
	}

	for _, name := range failpoint.List() {
		_, text, _ := strings.Cut(name, "/"+pointPrefix+strconv.Itoa(manager)+"/")
		if !strings.HasPrefix(text, kind.Method+":") {
			continue
		}
		wider, err := request.Parse(text, kind.Class())
		if err != nil {
			continue
		}
		if wider.Includes(kind) && r.Run.Board.On(path(wider)) {
			return path(wider)
		}
	}
	return path(request.Kind{Method: kind.Method})
}

// actionAt returns the action that a fault point asks for. The point of a watch is not evaluated for its creation, see [stream.SendMsg].
func (r *Requests) actionAt(at point.Path) Action {
	return func(c Call) (any, error) {
		if c.Class() == request.Watch || !r.Run.Board.On(at) {
			return c.Apply(c.Context)
		}
		switch decision := r.Run.Board.Decide(at); decision.Kind {
		case point.Refuse:
			return Refuse(c)
		case point.Drop:
			return LoseResponse(c)
		case point.Fail:
			return r.Stall(c)
		default:
			hold := func() { _ = r.Run.Board.Hold(r.Run.Context.Done(), at, decision) } // the world closes
			if c.Class() == request.Read {
				defer hold() // so keys can change between the read and a watch that follows
				return c.Apply(c.Context)
			}
			hold()
			return c.Apply(context.WithoutCancel(c.Context))
		}
	}
}

// Timeout returns how long etcd waits for a request before it gives up, as its ServerConfig.ReqTimeout does.
func (r *Requests) Timeout() time.Duration { return 5*time.Second + 2*r.Run.Timing().Election }
