package cluster

import (
	"context"
	"maps"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// serverOptions returns the options for a member's gRPC server. If the run has other clients, a call that names no manager is theirs.
func (c *Cluster) serverOptions(member string) []grpc.ServerOption {
	options := c.requests.ServerOptions(member)
	if c.run.OtherClients == nil {
		return options
	}

	unary := func(ctx context.Context, message any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		if namesManager(ctx) {
			return handle(ctx, message)
		}

		response, err := handle(unrecorded(ctx), message)
		deletion, _ := response.(*pb.DeleteRangeResponse)
		changedNothing := deletion != nil && deletion.GetDeleted() == 0
		hasManager := run.FromRecord(c.run.Recorder, func(r *record.Record) bool { return r.ManagerStart >= 0 })
		if hasManager && !changedNothing { // the setup command comes earlier
			c.noteOtherWrite(message)
		}
		return response, err
	}
	streams := func(server any, s grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
		if !namesManager(s.Context()) {
			s = otherStream{s, unrecorded(s.Context())}
		}
		return handle(server, s)
	}
	return append(options, grpc.UnaryInterceptor(unary), grpc.StreamInterceptor(streams)) // these come before all chained ones
}

func namesManager(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, request.ManagerKey)) > 0
}

// unrecorded makes a call look like a control client's, which no record has.
func unrecorded(ctx context.Context) context.Context {
	sent, _ := metadata.FromIncomingContext(ctx)
	return metadata.NewIncomingContext(ctx, metadata.Join(sent, metadata.Pairs(request.ManagerKey, "-1")))
}

// otherStream is another client's stream.
type otherStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s otherStream) Context() context.Context { return s.ctx }

// noteOtherWrite notes a request of another client that may change keys which the checks rely on.
func (c *Cluster) noteOtherWrite(message any) {
	changed := &c.run.OtherClients.Changed
	switch m := message.(type) {
	case *pb.PutRequest, *pb.DeleteRangeRequest:
		if r, _ := request.Of(m); r.Keys.Key != "" && c.isChecked(r.Keys) { // an operation of a transaction has only one kind of request
			changed.CompareAndSwap(nil, new(r.Keys.String()))
		}
	case *pb.TxnRequest:
		for _, op := range slices.Concat(m.GetSuccess(), m.GetFailure()) {
			c.noteOtherWrite(op.GetRequestPut())
			c.noteOtherWrite(op.GetRequestDeleteRange())
			c.noteOtherWrite(op.GetRequestTxn())
		}
	case *pb.LeaseRevokeRequest:
		isOfManager := run.FromRecord(c.run.Recorder, func(r *record.Record) bool {
			return slices.ContainsFunc(r.Leases, func(l record.Lease) bool { return l.ID == m.GetID() })
		})
		if isOfManager || c.ledger.hasGranted(clientv3.LeaseID(m.GetID())) {
			changed.CompareAndSwap(nil, new(delivery.LeaseName(m.GetID(), c.name)))
		}
	}
}

// isChecked reports whether a range has keys of the workload or of a manager.
func (c *Cluster) isChecked(keys delivery.Range) bool {
	workload := c.ledger.workload
	checked := slices.Concat(workload.Prefixes, slices.Collect(maps.Keys(workload.Keys)), ForeignKeys(c), c.managers.OwnKeys(c))
	for _, lock := range workload.Things {
		checked = append(checked, lock.Prefix)
	}

	return slices.ContainsFunc(checked, func(prefix string) bool { return keys.Has(prefix) || strings.HasPrefix(keys.Key, prefix) })
}
