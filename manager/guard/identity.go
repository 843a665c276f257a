package guard

import (
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// A member may advertise an address where a different server listens: "http://localhost:2379" leads each client to its own machine. So a
// server at an advertised address must prove its identity, on the same connection that is used afterwards:
//
//	connect ─► check ids (no login) ─► login ─► read the newest known write at its revision ─► requests
//
// The ids alone do not tell two clusters apart. They are derived from the peer URLs and the token, which are the same for any two clusters
// started with the defaults, and a restore may keep them. The configured endpoints are trusted.

// identity holds etcd's cluster id and member id. The zero value matches any server.
type identity struct{ cluster, member uint64 }

// identityError means that the server at an advertised address is not the listed member.
type identityError struct{ reason string }

func (e *identityError) Error() string {
	return "another server answers at the advertised address: " + e.reason
}

// invoker makes a unary request on a connection, as [grpc.ClientConn.Invoke] does.
type invoker func(ctx context.Context, method string, req, reply any, options ...grpc.CallOption) error

// verifyIdentity asks a server for its ids, and fails if they are not the expected ones. Any member answers an empty transaction locally
// and without a login.
func (m *memberClient) verifyIdentity(ctx context.Context, invoke invoker) error {
	if m.expected == (identity{}) {
		return nil
	}
	var reply pb.TxnResponse
	if err := invoke(ctx, txnMethod, &pb.TxnRequest{}, &reply); err != nil {
		return fmt.Errorf("identify server: %w", err)
	}
	if is := (identity{reply.Header.GetClusterId(), reply.Header.GetMemberId()}); is != m.expected {
		return &identityError{fmt.Sprintf("it is member %x of cluster %x, not member %x of cluster %x",
			is.member, is.cluster, m.expected.member, m.expected.cluster)}
	}
	return nil
}

// knownWrite is a write that every member of a cluster has, unless it is compacted. The zero value means none.
type knownWrite struct {
	key, value string
	revision   int64
}

// verify reads the write from a server, and fails if the server has a different history. Two cases prove nothing: a server that has not
// reached the revision yields an ordinary error, and a server that has compacted it is accepted, since a retry would not help.
func (w knownWrite) verify(ctx context.Context, client *clientv3.Client) error {
	if w.revision == 0 {
		return nil
	}
	resp, err := pb.NewKVClient(client.ActiveConnection()).Range(ctx,
		&pb.RangeRequest{Key: []byte(w.key), Revision: w.revision, Serializable: true})
	switch {
	case errors.Is(rpctypes.Error(err), rpctypes.ErrCompacted):
		return nil
	case err != nil:
		return fmt.Errorf("read a known key: %w", err)
	case len(resp.Kvs) != 1 || resp.Kvs[0].ModRevision != w.revision || string(resp.Kvs[0].Value) != w.value:
		return &identityError{fmt.Sprintf("it does not have the value written to %q at revision %d", w.key, w.revision)}
	}
	return nil
}
