package virtual

import (
	"context"
	"fmt"
	"net"
	"runtime/pprof"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
)

// refusingServer is the gRPC server that a client reaches when it dials an address outside every cluster. If the dial failed, clientv3
// would retry until the caller's deadline and report only a timeout. Instead the dial succeeds, and every call returns an explanatory error
// that clientv3 does not retry.
type refusingServer struct {
	once     sync.Once
	listener *bufconn.Listener // nil until the first dial
	server   *grpc.Server
	serving  sync.WaitGroup
	address  atomic.Value // the first address that was dialed
}

// dial connects to this server in place of an address.
func (s *refusingServer) dial(ctx context.Context, address string) (net.Conn, error) {
	s.address.CompareAndSwap(nil, address)
	s.once.Do(s.serve)
	if s.listener == nil {
		return nil, net.ErrClosed
	}
	return s.listener.DialContext(ctx)
}

// serve starts the server. It is called in the bubble, so its goroutines and channels belong to the bubble.
func (s *refusingServer) serve() {
	s.listener = bufconn.Listen(connectionBuffer)
	s.server = grpc.NewServer(grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error {
		return status.Error(codes.FailedPrecondition, s.err().Error())
	}))
	s.serving.Go(func() {
		// This goroutine inherits the pprof labels of the first client that dialed. Clear them, or it would count as the manager's.
		pprof.SetGoroutineLabels(context.Background())
		_ = s.server.Serve(s.listener) // the error only means that close was called
	})
}

// err returns an error if any client dialed an address outside every cluster. Such a client is misconfigured, so the run cannot judge it.
func (s *refusingServer) err() error {
	address := s.address.Load()
	if address == nil {
		return nil
	}
	return fmt.Errorf("a client dialed %s, and in virtual time only the test's clusters exist: give it their endpoints, "+
		"or run it in real time, with --engine embedded or etcdtest.Start", address)
}

// close stops the server and closes its connections. It must be called in the bubble.
func (s *refusingServer) close() {
	s.once.Do(func() {})
	if s.server != nil {
		s.server.Stop()
		s.serving.Wait()
	}
}
