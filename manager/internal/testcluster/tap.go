package testcluster

import (
	"context"
	"slices"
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
	// SingleReads counts the requests for one key, RangeReads the requests for a range of keys, and ReadsInTransactions the reads of either
	// kind inside transactions.
	SingleReads, RangeReads, ReadsInTransactions int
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

	t.mu.Lock()
	defer t.mu.Unlock()
	switch request := request.(type) {
	case *pb.RangeRequest:
		if len(request.RangeEnd) == 0 {
			t.cost.SingleReads++
		} else {
			t.cost.RangeReads++
		}
	case *pb.TxnRequest:
		for _, op := range slices.Concat(request.Success, request.Failure) {
			if op.GetRequestRange() != nil {
				t.cost.ReadsInTransactions++
			}
		}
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
