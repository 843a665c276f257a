package cluster

import (
	"context"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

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
		if !namesManager(ctx) {
			c.noteOtherWrite(message)
			ctx = unrecorded(ctx)
		}
		return handle(ctx, message)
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

// noteOtherWrite notes a request of another client that changes keys which the checks rely on.
func (c *Cluster) noteOtherWrite(message any) {
	r, _ := request.Of(message)
	hasManager := run.FromRecord(c.run.Recorder, func(r *record.Record) bool { return r.ManagerStart >= 0 })
	isWrite := r.Class()&(request.Write|request.Swap) != 0
	if !isWrite || !hasManager { // the setup command comes earlier
		return
	}

	workload := c.ledger.workload
	checked := slices.Concat(workload.Prefixes, slices.Collect(maps.Keys(workload.Keys)), ForeignKeys(c), c.managers.OwnKeys(c))
	for _, lock := range workload.Things {
		checked = append(checked, lock.Prefix)
	}

	overlaps := func(prefix string) bool { return r.Keys.Has(prefix) || strings.HasPrefix(r.Keys.Key, prefix) }
	if slices.ContainsFunc(checked, overlaps) {
		c.run.OtherClients.Changed.CompareAndSwap(nil, new(r.Keys.String()))
	}
}
