package fidelity

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// outcome is how a request ends. It is answered, blocked, disconnected, or the text of etcd's error.
type outcome string

const (
	answered     outcome = "answered"
	blocked      outcome = "blocked"
	disconnected outcome = "disconnected"
)

// patience is how long the test waits for a response before it counts the request as blocked. It lies between etcd's own timeouts of 1 s
// and 7 s.
const patience = 5 * time.Second

const (
	// watchedKey is deleted during the operation to cause an event, because etcd allows a deletion even if the database is full.
	watchedKey = "/watched"
	writtenKey = "/written"
	idleKey    = "/idle"
	leaseID    = 1
)

var (
	get     = &pb.RangeRequest{Key: []byte(writtenKey)}
	put     = &pb.PutRequest{Key: []byte(writtenKey)}
	renewal = &pb.LeaseKeepAliveRequest{ID: leaseID}
)

type request func(*client) error

var requests = map[string]request{
	"read":              func(c *client) error { return errorOf(c.kv.Range(c.ctx, get)) },
	"serializable read": serializableRead,
	"write":             func(c *client) error { return errorOf(c.kv.Put(c.ctx, put)) },
	"transaction":       transaction(&pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}}),
	"read-only Txn":     transaction(&pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: get}}),
	"open watch":        func(c *client) error { return receive(c.events) },
	"new watch":         newWatch,
	"empty watch":       emptyWatch,
	"progress":          progress,
	"renewal":           renew,
	"TimeToLive":        timeToLive,
	"Status":            func(c *client) error { return errorOf(c.status()) },
	"MemberList": func(c *client) error {
		return errorOf(c.cluster.MemberList(c.ctx, &pb.MemberListRequest{Linearizable: true}))
	},
	"local MemberList": func(c *client) error { return errorOf(c.cluster.MemberList(c.ctx, &pb.MemberListRequest{})) },
}

// client is connected to one member. It uses gRPC's stubs, since the retries of clientv3 would make most errors look like blocking.
type client struct {
	ctx         context.Context
	kv          pb.KVClient
	watch       pb.WatchClient
	lease       pb.LeaseClient
	cluster     pb.ClusterClient
	maintenance pb.MaintenanceClient

	// These streams are opened before the operation.
	events   pb.Watch_WatchClient
	idle     pb.Watch_WatchClient
	renewals pb.Lease_LeaseKeepAliveClient
}

func newClient(ctx context.Context, c *clientv3.Client) *client {
	conn := c.ActiveConnection()
	return &client{
		ctx:         ctx,
		kv:          pb.NewKVClient(conn),
		watch:       pb.NewWatchClient(conn),
		lease:       pb.NewLeaseClient(conn),
		cluster:     pb.NewClusterClient(conn),
		maintenance: pb.NewMaintenanceClient(conn),
	}
}

// try sends a request and returns its outcome. A blocked request keeps running until the client's context ends. try sets no deadline,
// because etcd would see the deadline, and etcd's timeout error would race with the client's.
func (c *client) try(r request) outcome {
	done := make(chan error, 1)
	go func() { done <- r(c) }()

	select {
	case err := <-done:
		return outcomeOf(err)
	case <-time.After(patience):
		return blocked
	}
}

func outcomeOf(err error) outcome {
	if err == nil {
		return answered
	}

	text, fromEtcd := strings.CutPrefix(status.Convert(err).Message(), "etcdserver: ")
	if !fromEtcd && status.Code(err) == codes.Unavailable {
		return disconnected // the text of gRPC's error varies with when gRPC notices the lost connection
	}
	return outcome(text)
}

func (c *client) openStreams(t *testing.T) {
	var err error
	c.events, err = c.openWatch(&pb.WatchCreateRequest{Key: []byte(watchedKey)})
	require.NoError(t, err)
	c.idle, err = c.openWatch(&pb.WatchCreateRequest{Key: []byte(idleKey)})
	require.NoError(t, err)

	c.renewals, err = c.lease.LeaseKeepAlive(c.ctx)
	require.NoError(t, err)
	require.NoError(t, renew(c))
}

func (c *client) openWatch(create *pb.WatchCreateRequest) (pb.Watch_WatchClient, error) {
	stream, err := c.watch.Watch(c.ctx)
	if err != nil {
		return nil, err
	}

	// If Send fails, the next Recv returns the error.
	_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	return stream, receive(stream)
}

func (c *client) status() (*pb.StatusResponse, error) {
	return c.maintenance.Status(c.ctx, &pb.StatusRequest{})
}

func receive(stream pb.Watch_WatchClient) error {
	response, err := stream.Recv()
	switch {
	case err != nil:
		return err
	case response.CompactRevision != 0:
		return rpctypes.ErrCompacted
	case response.Canceled:
		return errors.New(response.CancelReason)
	}
	return nil
}

func serializableRead(c *client) error {
	return errorOf(c.kv.Range(c.ctx, &pb.RangeRequest{Key: get.Key, Serializable: true}))
}

func transaction(op *pb.RequestOp) request {
	return func(c *client) error { return errorOf(c.kv.Txn(c.ctx, &pb.TxnRequest{Success: []*pb.RequestOp{op}})) }
}

// newWatch opens a watch from revision 1 and waits for a past event, as a client does when it resumes a watch.
func newWatch(c *client) error {
	stream, err := c.openWatch(&pb.WatchCreateRequest{Key: []byte(watchedKey), StartRevision: 1})
	if err != nil {
		return err
	}
	return receive(stream)
}

func emptyWatch(c *client) error {
	return errorOf(c.openWatch(&pb.WatchCreateRequest{Key: []byte(idleKey), RangeEnd: []byte(idleKey)}))
}

func progress(c *client) error {
	message := &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}
	_ = c.idle.Send(&pb.WatchRequest{RequestUnion: message}) // if Send fails, the next Recv returns the error
	return receive(c.idle)
}

func renew(c *client) error {
	_ = c.renewals.Send(renewal) // if Send fails, the next Recv returns the error
	response, err := c.renewals.Recv()
	if err == nil && response.TTL <= 0 {
		return rpctypes.ErrLeaseNotFound
	}
	return err
}

func timeToLive(c *client) error {
	return errorOf(c.lease.LeaseTimeToLive(c.ctx, &pb.LeaseTimeToLiveRequest{ID: leaseID}))
}

func errorOf[T any](_ T, err error) error { return err }
