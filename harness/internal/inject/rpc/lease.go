package rpc

import (
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/stormwatch/stormwatch/harness/internal/client/wire"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

// keepAliveStream is a gRPC stream of requests to keep leases alive.
type keepAliveStream struct {
	grpc.ServerStream
	member Member
	// ahead carries the requests once a failpoint has held one, and is nil before; see receiveAhead.
	ahead chan renewal
}

// renewal is the result of receiving one request.
type renewal struct {
	request *pb.LeaseKeepAliveRequest
	err     error
	// Operation is the request at the lease-keepalive failpoint. It is nil if there is an error.
	*point.Operation
}

// maxHeldRenewals is how many requests of one stream can wait at the failpoint at once.
const maxHeldRenewals = 1024

// RecvMsg receives the next request that the lease-keepalive failpoint lets through.
func (s *keepAliveStream) RecvMsg(m any) error {
	request, ok := m.(*pb.LeaseKeepAliveRequest)
	if !ok {
		return s.ServerStream.RecvMsg(m)
	}
	for {
		next := s.next()
		if next.err != nil {
			return next.err
		}
		if s.ahead == nil && next.Waits() {
			s.ahead = make(chan renewal, maxHeldRenewals)
			go s.receiveAhead()
		}
		if s.member.wait(s.Context(), point.LeaseKeepAlive, next.Operation) != point.Drop {
			proto.Reset(request)
			proto.Merge(request, next.request)
			return nil
		}
	}
}

// next returns the next request of the stream.
func (s *keepAliveStream) next() renewal {
	if s.ahead == nil {
		return s.receive()
	}
	select {
	case next := <-s.ahead:
		return next
	case <-s.Context().Done():
		return renewal{err: status.FromContextError(s.Context().Err()).Err()}
	}
}

// receiveAhead receives requests until the stream ends, so that the delay of each counts from its arrival. clientv3 repeats an unanswered
// renewal twice a second. If each delay began only when the previous one had ended, the delays would add up without limit.
func (s *keepAliveStream) receiveAhead() {
	for {
		next := s.receive()
		select {
		case s.ahead <- next:
		case <-s.Context().Done():
			return
		}
		if next.err != nil {
			return
		}
	}
}

// receive receives one request, and evaluates the failpoint for it.
func (s *keepAliveStream) receive() renewal {
	request := new(pb.LeaseKeepAliveRequest)
	if err := s.ServerStream.RecvMsg(request); err != nil {
		return renewal{err: err}
	}
	s.member.Recorder.Of(wire.Caller(s.Context())).Asked(s.member.Cluster, s.member.Name)
	return renewal{request: request, Operation: s.member.Board.Arrive(time.Now(), s.member.path(point.LeaseKeepAlive))}
}
