package failover

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// probe reads the member list through one connection, past all interceptors. That read needs no permission for any key. Since it is
// linearizable, a member answers only after it has reached a majority and has applied all that was committed.
func probe(ctx context.Context, sub balancer.SubConn) result {
	producer, release := sub.GetOrBuildProducer(directConn{})
	defer release()

	request := &pb.MemberListRequest{Linearizable: true}
	response := new(pb.MemberListResponse)
	err := producer.(grpc.ClientConnInterface).Invoke(ctx, "/etcdserverpb.Cluster/MemberList", request, response)
	if err != nil {
		return resultOf(err)
	}
	return result{answered: true, clusterID: response.GetHeader().GetClusterId()}
}

// directConn builds a producer that is the connection itself. gRPC has no other way to send a request through a chosen one.
type directConn struct{}

func (directConn) Build(conn any) (balancer.Producer, func()) { return conn, func() {} }

// resultOf interprets the error of a probe. etcd checks the user only after the member has caught up, so such an error is an answer.
func resultOf(err error) result {
	switch rpctypes.Error(err) {
	case rpctypes.ErrPermissionDenied, rpctypes.ErrUserEmpty: // etcd does not log these
		return result{answered: true}
	case rpctypes.ErrInvalidAuthToken, rpctypes.ErrAuthOldRevision:
		return result{answered: true, refused: true}
	}

	// The code and the Go name of a learner's error differ between releases.
	learner := rpctypes.ErrorDesc(err) == "etcdserver: rpc not supported for learner"
	return result{refused: learner || status.Code(err) == codes.Unimplemented}
}

// renewToken sends a request through clientv3, which logs in again if its token is refused. Otherwise etcd would log a warning for each
// probe of an idle client.
func renewToken(ctx context.Context, conn *grpc.ClientConn) {
	_, _ = pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{}) // the next probe shows whether it helped
}
