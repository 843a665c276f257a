package members

import (
	"context"
	"reflect"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/auth"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// directConn is a client connection to a server without a network.
type directConn struct {
	server  *Server
	auth    auth.AuthStore
	methods []method
	calls   *Calls
}

// method is a unary method of one of the server's services.
type method struct {
	name    string
	service any
	handle  grpc.MethodHandler
}

func newDirectConn(s *Server, a auth.AuthStore) *directConn {
	return &directConn{server: s, auth: a, calls: NewCalls()}
}

// asRoot returns a context whose calls run as the user root, if authentication is on. The server issues the token itself, as it does for
// its internal requests.
func (c *directConn) asRoot(ctx context.Context) context.Context { return c.auth.WithRoot(ctx) }

// RegisterService makes the unary methods of a service callable by [directConn.Invoke].
func (c *directConn) RegisterService(d *grpc.ServiceDesc, service any) {
	for _, m := range d.Methods {
		c.methods = append(c.methods, method{"/" + d.ServiceName + "/" + m.MethodName, service, m.Handler})
	}
}

// Invoke calls a unary method of the server directly. The call is interrupted when the server is about to stop.
func (c *directConn) Invoke(ctx context.Context, name string, request, response any, _ ...grpc.CallOption) error {
	// Get the token before the call is tracked in c.calls. This step can block on a hung server, and a stop waits for tracked calls.
	ctx = c.asRoot(ctx)
	m := c.methods[slices.IndexFunc(c.methods, func(m method) bool { return m.name == name })]
	reply, err := m.handle(m.service, ctx, func(received any) error {
		shallowCopy(request, received)
		return nil
	}, c.calls.Intercept)
	if err != nil {
		return err
	}
	// Killing a member unblocks the calls that a fault was holding, so a call may succeed during the kill. A dead member must not respond,
	// so discard the result.
	if Stopped(c.server) {
		return ErrStopped
	}
	shallowCopy(reply, response)
	return nil
}

// shallowCopy makes a shallow copy of a message into another of the same type.
func shallowCopy(from, to any) { reflect.ValueOf(to).Elem().Set(reflect.ValueOf(from).Elem()) }

// NewStream always fails, because streams do not use this connection; see [leaseClient], [maintenanceClient] and [rootWatcher].
func (c *directConn) NewStream(_ context.Context, _ *grpc.StreamDesc, method string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, status.Errorf(codes.Unimplemented, "%s is not a unary call", method)
}

// leaseClient opens keepalive streams as the user root. Unlike unary calls, these streams are not tracked in directConn.calls.
type leaseClient struct {
	pb.LeaseClient
	streams pb.LeaseClient
	conn    *directConn
}

func (l leaseClient) LeaseKeepAlive(
	ctx context.Context, o ...grpc.CallOption,
) (grpc.BidiStreamingClient[pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse], error) {
	return l.streams.LeaseKeepAlive(l.conn.asRoot(ctx), o...)
}

// maintenanceClient opens snapshot streams as the user root. Unlike unary calls, these streams are not tracked in directConn.calls.
type maintenanceClient struct {
	pb.MaintenanceClient
	streams pb.MaintenanceClient
	conn    *directConn
}

func (m maintenanceClient) Snapshot(
	ctx context.Context, r *pb.SnapshotRequest, o ...grpc.CallOption,
) (grpc.ServerStreamingClient[pb.SnapshotResponse], error) {
	return m.streams.Snapshot(m.conn.asRoot(ctx), r, o...)
}

// rootWatcher opens watches as the user root. Unlike unary calls, watches are not tracked in directConn.calls.
type rootWatcher struct {
	clientv3.Watcher
	conn *directConn
}

// Watch opens a watch.
func (w rootWatcher) Watch(ctx context.Context, key string, o ...clientv3.OpOption) clientv3.WatchChan {
	return w.Watcher.Watch(w.conn.asRoot(ctx), key, o...)
}
