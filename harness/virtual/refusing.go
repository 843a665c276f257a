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

// refusingServer serves the addresses that are in no cluster. If their dials failed, clientv3 would retry until the caller's deadline and
// report only that the deadline passed. So the dial succeeds, and every call returns an error that clientv3 does not retry.
type refusingServer struct {
	once     sync.Once
	listener *bufconn.Listener // nil until the first dial
	server   *grpc.Server
	serving  sync.WaitGroup
	address  atomic.Value // the first one that was dialed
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
		// The first dialer's goroutine starts this one, which inherits its profiler labels. They would wrongly mark it as the manager's.
		pprof.SetGoroutineLabels(context.Background())
		_ = s.server.Serve(s.listener) // the error only means that close was called
	})
}

// err returns an error if a client was refused: a run says nothing about code that was set up so that it cannot reach a cluster.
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
