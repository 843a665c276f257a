package rpc

import (
	"context"
	"path"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/internal/client/wire"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

// interceptUnary applies the failpoint of the call's method. A dropped response stays lost even after the failpoint is healed, so the
// caller waits until its deadline or until its connection ends.
func (m Member) interceptUnary(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	m.Recorder.Of(wire.Caller(ctx)).Asked(m.Cluster, m.Name)
	at := point.Unary(path.Base(info.FullMethod))
	kind, err := m.wait(ctx, at, m.arrive(at))
	if err != nil {
		return nil, err
	}
	if kind == point.Fail {
		return nil, rpctypes.ErrGRPCTimeout
	}
	response, err := handle(ctx, request)
	if kind == point.Drop {
		<-ctx.Done()
		return nil, contextError(ctx)
	}
	return response, err
}
