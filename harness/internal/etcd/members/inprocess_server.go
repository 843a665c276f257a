package members

import (
	"context"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3rpc"
	"go.etcd.io/etcd/server/v3/proxy/grpcproxy/adapter"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
)

// InProcess is an etcd server in this process, with a client that calls it directly, without a network.
type InProcess struct {
	Server
	etcd *etcdserver.EtcdServer
	conn *directConn
}

// NewInProcess wraps a server that was started.
func NewInProcess(s *etcdserver.EtcdServer) *InProcess {
	server := &InProcess{etcd: s}
	conn := newDirectConn(&server.Server, s.AuthStore())
	leaseServer, maintenanceServer := v3rpc.NewQuotaLeaseServer(s), maintenanceServer{v3rpc.NewMaintenanceServer(s, nil), s}
	pb.RegisterKVServer(conn, v3rpc.NewQuotaKVServer(s))
	pb.RegisterLeaseServer(conn, leaseServer)
	pb.RegisterClusterServer(conn, v3rpc.NewClusterServer(s))
	pb.RegisterAuthServer(conn, v3rpc.NewAuthServer(s))
	pb.RegisterMaintenanceServer(conn, maintenanceServer)
	leases := leaseClient{pb.NewLeaseClient(conn), adapter.LeaseServerToLeaseClient(leaseServer), conn}
	maintenance := maintenanceClient{
		pb.NewMaintenanceClient(conn), adapter.MaintenanceServerToMaintenanceClient(maintenanceServer), conn,
	}
	watches := queuedWatches{adapter.WatchServerToWatchClient(v3rpc.NewWatchServer(s))}
	client := clientv3.NewCtxClient(context.Background(), clientv3.WithZapLogger(s.Logger()))
	client.KV = clientv3.NewKVFromKVClient(pb.NewKVClient(conn), client)
	client.Lease = clientv3.NewLeaseFromLeaseClient(leases, client, time.Second)
	client.Cluster = clientv3.NewClusterFromClusterClient(pb.NewClusterClient(conn), client)
	client.Auth = clientv3.NewAuthFromAuthClient(pb.NewAuthClient(conn), client)
	client.Watcher = rootWatcher{clientv3.NewWatchFromWatchClient(watches, client), conn}
	client.Maintenance = clientv3.NewMaintenanceFromMaintenanceClient(maintenance, client)
	server.conn = conn
	server.Server = Server{Status: server.status, Direct: engine.Direct{Client: client, Leases: leases, Maintenance: maintenance}}
	return server
}

func (s *InProcess) status() engine.Status {
	return engine.Status{
		Up: true, ID: uint64(s.etcd.MemberID()), Leader: uint64(s.etcd.Leader()), Term: s.etcd.Term(), Applied: s.etcd.AppliedIndex(),
	}
}

// CloseDirect closes the direct client. It interrupts the calls in progress and waits for them to end. Call it before stopping the server,
// and after releasing any fault that blocks the server.
func (s *InProcess) CloseDirect() {
	s.conn.calls.Close()
	_ = s.Direct.Close() // Close only returns the error of the client's canceled context
}

// maintenanceServer implements Defragment without etcd's health notifier, which only a server with a network has.
type maintenanceServer struct {
	pb.MaintenanceServer
	etcd *etcdserver.EtcdServer
}

func (m maintenanceServer) Defragment(context.Context, *pb.DefragmentRequest) (*pb.DefragmentResponse, error) {
	if err := m.etcd.Defragment(); err != nil {
		return nil, fmt.Errorf("defragment: %w", err)
	}
	return &pb.DefragmentResponse{}, nil
}
