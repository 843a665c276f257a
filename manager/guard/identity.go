package guard

import (
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Any address may lead to the wrong server: another etcd may take it over, and an advertised "http://localhost:2379" leads each client to
// its own machine. So a server must prove its identity on each connection, and again in each history:
//
//	connect ─► check ids (no login) ─► login ─► read the newest known write at its revision ─► requests
//
// The ids alone do not tell two clusters apart. They are derived from the peer URLs and the token, which are the same for any two clusters
// started with the defaults, and a restore may keep them. A server that fails the check votes for a new history; see history.go.

// identity holds etcd's cluster id and member id. The zero value matches any server.
type identity struct{ cluster, member uint64 }

// identityError means that the server at an advertised address is not the listed member.
type identityError struct{ reason string }

func (e *identityError) Error() string {
	return "another server answers at the advertised address: " + e.reason
}

// server is what a check has found out about the other end of a connection. It does not change once it is shared.
type server struct {
	// connection is the number of the connection; see connections.current.
	connection int
	clusterID  uint64
	// history is the history in which the server was admitted, if it was.
	history int
}

// errUnchecked fails a request for which gRPC has chosen a connection that is newer than the last check.
var errUnchecked = status.Error(codes.Unavailable, "the connection was replaced, and its server is not identified yet")

// checkKey marks the context of the requests that come before admission: the checks and the login.
type checkKey struct{}

// requestGate keeps requests off unchecked connections. It has the form of credentials because gRPC asks those after it has chosen the
// connection. An interceptor runs before, and would miss a reconnect.
type requestGate struct{ client *memberClient }

func (requestGate) RequireTransportSecurity() bool { return false }

func (g requestGate) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	if g.client.lostLogin() {
		return nil, errUnchecked
	}
	if ctx.Value(checkKey{}) == nil && !g.client.connectedTo(g.client.admitted.Load()) {
		return nil, errUnchecked
	}
	return nil, nil
}

// connectedTo reports whether s, which may be nil, describes the current connection.
func (m *memberClient) connectedTo(s *server) bool {
	return s != nil && s.connection == m.connections.current()
}

// invoker makes a unary request on a connection, as [grpc.ClientConn.Invoke] does.
type invoker func(ctx context.Context, method string, req, reply any, options ...grpc.CallOption) error

// identify asks the server for its ids, once per connection, and fails if it is not the expected member. Any member answers an empty
// transaction locally and without a login.
func (m *memberClient) identify(ctx context.Context, invoke invoker) (*server, error) {
	ctx = context.WithValue(ctx, checkKey{}, true)
	for {
		if s := m.identified.Load(); m.connectedTo(s) {
			return s, nil
		}

		connection := m.connections.next()
		var reply pb.TxnResponse
		if err := invoke(ctx, txnMethod, &pb.TxnRequest{}, &reply); err != nil {
			return nil, err
		}

		is := identity{reply.Header.GetClusterId(), reply.Header.GetMemberId()}
		if m.expected != (identity{}) && is != m.expected {
			return nil, &identityError{fmt.Sprintf("it is member %x of cluster %x, not member %x of cluster %x",
				is.member, is.cluster, m.expected.member, m.expected.cluster)}
		}
		m.identified.Store(&server{connection: connection, clusterID: is.cluster})
	}
}

// client returns the member's client, once its server has shown that it belongs to the current history. That may begin a new history.
func (p *pool) client(ctx context.Context, m *member) (*clientv3.Client, error) {
	c, err := p.dial(ctx, m)
	if err != nil {
		return nil, err
	}

	for {
		history := p.currentHistory()
		if s := c.admitted.Load(); c.connectedTo(s) && s.history == history {
			return c.client, nil
		}
		if err := p.admit(ctx, m, c, history); err != nil {
			return nil, err
		}
	}
}

// admit checks the server on a member's current connection against a history.
func (p *pool) admit(ctx context.Context, m *member, c *memberClient, history int) error {
	s, err := c.identify(ctx, c.client.ActiveConnection().Invoke)
	if err != nil {
		return err
	}
	if err := p.checkCluster(m, s.clusterID); err != nil {
		return err
	}

	known := p.newestWrite()
	missing, err := known.missingFrom(context.WithValue(ctx, checkKey{}, true), c.client)
	if err != nil {
		return err
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.history != history {
		return nil // the caller checks again
	}
	if missing {
		return p.dissent(m, s.clusterID, fmt.Sprintf("it does not have the value written to %q at revision %d", known.key, known.revision))
	}
	delete(p.dissenters, m)
	c.admitted.Store(&server{connection: s.connection, clusterID: s.clusterID, history: history})
	return nil
}

// checkCluster fails if a member's server belongs to another cluster, unless it completes a majority for that one. The first id is trusted.
func (p *pool) checkCluster(m *member, clusterID uint64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.clusterID == 0 {
		p.clusterID = clusterID
	}
	if clusterID == 0 || clusterID == p.clusterID {
		return nil
	}
	return p.dissent(m, clusterID, fmt.Sprintf("it belongs to cluster %x, not %x", clusterID, p.clusterID))
}

// knownWrite is a write that every member of a cluster has, unless it is compacted. The zero value means none.
type knownWrite struct {
	key, value string
	revision   int64
	// created is the key's create revision, and version the number of its writes up to this one.
	created, version int64
}

// undoneBy reports whether kv is a later write of the same key that does not count this one. That reveals a restore even if it raised the
// revision and the key was written since.
func (w knownWrite) undoneBy(kv *mvccpb.KeyValue) bool {
	if w.version == 0 || kv.ModRevision <= w.revision {
		return false
	}

	sameKey := string(kv.Key) == w.key && kv.CreateRevision == w.created
	return sameKey && kv.Version <= w.version
}

// large reports whether the value is left out of comparisons, which must be quick on a slow link too.
func (w knownWrite) large() bool { return len(w.value) > 4096 }

// isFirstOf reports whether a response begins with the write.
func (w knownWrite) isFirstOf(resp *pb.RangeResponse) bool {
	if len(resp.Kvs) == 0 || resp.Kvs[0].ModRevision != w.revision {
		return false
	}
	return w.large() || string(resp.Kvs[0].Value) == w.value
}

// missingFrom reports whether a server's history lacks the write. A server that has compacted it, or forbids reading it, is accepted,
// since a retry would not help.
func (w knownWrite) missingFrom(ctx context.Context, client *clientv3.Client) (bool, error) {
	if w.revision == 0 {
		return false, nil
	}

	resp, err := readPast(ctx, client, &pb.RangeRequest{Key: []byte(w.key), Revision: w.revision, KeysOnly: w.large()})
	switch {
	case IsAnswer(err):
		return errors.Is(err, rpctypes.ErrFutureRev), nil
	case err != nil:
		return false, err
	}
	return !w.isFirstOf(resp), nil
}

// readPast reads at a revision that the client has seen. It needs a quorum only if the member has not reached that revision, so that
// ErrFutureRev means that the cluster has not. It uses a transaction, which etcd's gRPC proxy does not answer from its cache.
func readPast(ctx context.Context, client *clientv3.Client, request *pb.RangeRequest) (*pb.RangeResponse, error) {
	kv := pb.NewKVClient(client.ActiveConnection())
	txn := &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: request}}}}

	request.Serializable = true
	resp, err := kv.Txn(ctx, txn)
	if errors.Is(rpctypes.Error(err), rpctypes.ErrFutureRev) {
		request.Serializable = false
		resp, err = kv.Txn(ctx, txn)
	}
	if err != nil {
		return nil, clientv3.ContextError(ctx, err)
	}
	return resp.Responses[0].GetResponseRange(), nil
}
