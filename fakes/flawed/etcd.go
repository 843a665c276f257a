package flawed

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

// This file supplements clientv3 for the managers of this package, with dial settings and single-attempt lease requests. clientv3
// retries lease requests itself, whereas these let the caller choose the member for each retry.

// dialConfig configures a client to drop silent connections, and to reconnect with a backoff of at most limit (gRPC's default is up to two
// minutes). Unlike BR, it does not ping idle connections: etcd treats that as an attack, and answers with GOAWAY too_many_pings.
func dialConfig(limit time.Duration) func(*clientv3.Config) {
	return func(c *clientv3.Config) {
		c.DialKeepAliveTime = 10 * time.Second
		c.DialKeepAliveTimeout = 3 * time.Second
		c.DialOptions = append(c.DialOptions, grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: min(time.Second, limit), Multiplier: 1.1, Jitter: 0.1, MaxDelay: limit},
			MinConnectTimeout: limit,
		}))
	}
}

// pauseFor blocks for d, or until ctx ends.
func pauseFor(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// grantOnce creates a lease. The caller chooses the id, so that the request can be repeated, and the lease revoked, if the answer is lost.
func grantOnce(ctx context.Context, client *clientv3.Client, id clientv3.LeaseID, ttl time.Duration) error {
	_, err := pb.NewLeaseClient(client.ActiveConnection()).LeaseGrant(ctx,
		&pb.LeaseGrantRequest{ID: int64(id), TTL: int64(ttl / time.Second)})
	if err = rpctypes.Error(err); err != nil && !errors.Is(err, rpctypes.ErrLeaseExist) {
		return err
	}
	return nil
}

// keepAliveOnce renews a lease once, and returns its TTL. The error is [rpctypes.ErrLeaseNotFound] if the lease is gone.
func keepAliveOnce(ctx context.Context, client *clientv3.Client, id clientv3.LeaseID) (ttl time.Duration, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := pb.NewLeaseClient(client.ActiveConnection()).LeaseKeepAlive(ctx)
	if err != nil {
		return 0, rpctypes.Error(err)
	}
	if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(id)}); err != nil {
		return 0, rpctypes.Error(err)
	}
	resp, err := stream.Recv()
	switch {
	case err != nil:
		return 0, rpctypes.Error(err)
	case resp.TTL <= 0:
		return 0, rpctypes.ErrLeaseNotFound
	}
	return time.Duration(resp.TTL) * time.Second, nil
}

// revokeOnce revokes a lease, and so deletes the keys under it. It is not an error if the lease is already gone.
func revokeOnce(ctx context.Context, client *clientv3.Client, id clientv3.LeaseID) error {
	_, err := pb.NewLeaseClient(client.ActiveConnection()).LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: int64(id)})
	if err = rpctypes.Error(err); err != nil && !errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return err
	}
	return nil
}
