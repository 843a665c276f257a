package members

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// queuedWatches adds a send buffer to in-process watch streams. A network connection has such a buffer, but etcd's adapter does not.
// clientv3 does not receive while it sends, so without a buffer the client and the server deadlock when many watches end at once.
type queuedWatches struct{ pb.WatchClient }

func (w queuedWatches) Watch(ctx context.Context, options ...grpc.CallOption) (pb.Watch_WatchClient, error) {
	stream, err := w.WatchClient.Watch(ctx, options...)
	if err != nil {
		return nil, err
	}
	return &queuedStream{Watch_WatchClient: stream}, nil
}

type queuedStream struct {
	pb.Watch_WatchClient
	sent chan struct{} // closed when the latest request has been passed on
}

// Send returns at once, and keeps the requests in order. As in gRPC, one goroutine may call it at a time.
func (s *queuedStream) Send(request *pb.WatchRequest) error {
	previous := s.sent
	sent := make(chan struct{})
	s.sent = sent
	go func() {
		defer close(sent)
		if previous != nil {
			<-previous
		}
		_ = s.Watch_WatchClient.Send(request) // Send fails only if the stream has ended, which Recv reports
	}()
	return nil
}
