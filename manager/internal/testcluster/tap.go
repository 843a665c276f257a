package testcluster

import (
	"context"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// Tap records what the watches and reads of its clients cost etcd.
type Tap struct {
	mu   sync.Mutex
	cost Cost
}

// Cost is what some clients have requested.
type Cost struct {
	// Values counts the keys that range requests returned.
	Values int
	// Starts has the revision of each new watch.
	Starts []int64
}

// Take returns the cost since the last call.
func (t *Tap) Take() Cost {
	t.mu.Lock()
	defer t.mu.Unlock()
	cost := t.cost
	t.cost = Cost{}
	return cost
}

// DialOptions connect a client to the tap.
func (t *Tap) DialOptions() []grpc.DialOption {
	return []grpc.DialOption{grpc.WithChainUnaryInterceptor(t.interceptUnary), grpc.WithChainStreamInterceptor(t.interceptStream)}
}

func (t *Tap) interceptUnary(
	ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	err := invoke(ctx, method, request, reply, conn, options...)
	if response, isRange := reply.(*pb.RangeResponse); isRange {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.cost.Values += len(response.Kvs)
	}
	return err
}

func (t *Tap) interceptStream(
	ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, conn, method, options...)
	if err != nil {
		return nil, err
	}
	return tappedStream{stream, t}, nil
}

type tappedStream struct {
	grpc.ClientStream
	tap *Tap
}

func (s tappedStream) SendMsg(message any) error {
	request, _ := message.(*pb.WatchRequest)
	if start := request.GetCreateRequest().GetStartRevision(); start > 0 {
		s.tap.mu.Lock()
		s.tap.cost.Starts = append(s.tap.cost.Starts, start)
		s.tap.mu.Unlock()
	}
	return s.ClientStream.SendMsg(message)
}
