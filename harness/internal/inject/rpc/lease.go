package rpc

import (
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/internal/client/wire"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

// keepAliveStream is a gRPC stream of requests to keep leases alive.
type keepAliveStream struct {
	grpc.ServerStream
	member   Member
	renewals inbox
}

func newKeepAliveStream(m Member, inner grpc.ServerStream) *keepAliveStream {
	arrive := func(any) *point.Operation {
		m.Recorder.Of(wire.Caller(inner.Context())).Asked(m.Cluster, m.Name)
		return m.arrive(point.LeaseKeepAlive)
	}
	return &keepAliveStream{ServerStream: inner, member: m, renewals: inbox{stream: inner, arrive: arrive}}
}

// RecvMsg receives the next request that the lease-keepalive failpoint lets through.
func (s *keepAliveStream) RecvMsg(m any) error {
	for {
		renewal, err := s.renewals.next(m)
		if err != nil {
			return err
		}
		kind, err := s.member.wait(s.Context(), point.LeaseKeepAlive, renewal)
		if kind != point.Drop {
			return err
		}
	}
}
