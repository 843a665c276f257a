package members

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/auth"
)

type noAuth struct{ auth.AuthStore }

func (noAuth) WithRoot(ctx context.Context) context.Context { return ctx }

// dyingKV is a KV server whose Put kills its own member and then reports success.
type dyingKV struct {
	pb.UnimplementedKVServer
	member *Member
}

func (kv dyingKV) Put(context.Context, *pb.PutRequest) (*pb.PutResponse, error) {
	kv.member.StopServing()
	return &pb.PutResponse{}, nil
}

func TestKilledMemberDoesNotAcknowledgeDirectWrite(t *testing.T) {
	var member Member
	var server Server
	member.Serving.Store(&server)
	conn := newDirectConn(&server, noAuth{})
	defer conn.calls.Close()
	pb.RegisterKVServer(conn, dyingKV{member: &member})

	_, err := pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{})

	require.ErrorIs(t, err, ErrStopped)
}
