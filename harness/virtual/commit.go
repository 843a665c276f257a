package virtual

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// commitInterval is how often a member flushes its write buffer to bbolt. With etcd's 100 ms, nearly every write of a workload pays for a
// commit of its own. Reads include the buffer, and a stop, a snapshot or a compaction flushes it, so only the database's size lags.
const commitInterval = 5 * time.Second

// commit flushes the write buffer now.
func (i *incarnation) commit() {
	if i.ctx.Err() == nil { // a member that has stopped may have closed its database
		i.server.Backend().ForceCommit()
	}
}

// commitBeforeStatus is an interceptor that keeps clients from seeing the size lag.
func (i *incarnation) commitBeforeStatus(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	if _, isStatus := req.(*pb.StatusRequest); isStatus {
		i.commit()
	}
	return handle(ctx, req)
}
