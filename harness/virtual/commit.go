package virtual

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// commitInterval is how often a member flushes its write buffer to bbolt. With etcd's default of 100 ms, nearly every write of a workload
// would cost a separate bbolt commit. The longer interval only makes the reported database size lag, because reads include the buffer, and
// a stop, a snapshot or a compaction flushes it.
const commitInterval = 5 * time.Second

// commit flushes the write buffer now.
func (i *incarnation) commit() {
	if i.ctx.Err() == nil { // a member that has stopped may have closed its database
		i.server.Backend().ForceCommit()
	}
}

// commitBeforeStatus is an interceptor that flushes the write buffer before a Status call, so that the reported database size is current.
func (i *incarnation) commitBeforeStatus(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	if _, isStatus := req.(*pb.StatusRequest); isStatus {
		i.commit()
	}
	return handle(ctx, req)
}
