package testcluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/test/bufconn"
)

// Fake implements the part of etcd that a manager needs, in memory, for tests in virtual time. Its members share the keys;
// each has its own faults.
type Fake struct {
	Members []*FakeMember
	// ClusterID is etcd's cluster id: 1 unless a test changes it.
	ClusterID uint64
	// ExtraMembers holds extra entries for the member list. DialsHang makes connections to them hang instead of failing.
	ExtraMembers []*pb.Member
	DialsHang    bool
	// CompactsOnRead makes the fake write a key and compact after each Range request, so that no watch can start at the revision of that
	// read.
	CompactsOnRead atomic.Bool
	// DenyMemberList denies the member list to ordinary users, as etcd 3.5.28 and 3.6.9 do with authentication.
	DenyMemberList atomic.Bool
	// Forbidden, if not nil, is a prefix whose reads fail with a permission error. Existing watches on it continue, as in etcd.
	Forbidden atomic.Pointer[string]

	revision  atomic.Int64
	compacted atomic.Int64
	mu        sync.Mutex
	keys      map[string]*mvccpb.KeyValue
	history   []*mvccpb.Event
	changed   chan struct{}
	leases    map[int64]bool
	conns     map[*fakeConn]bool // open connections
}

// FakeMember is a member of a Fake, with switches for its faults.
type FakeMember struct {
	pb.UnimplementedKVServer
	pb.UnimplementedWatchServer
	pb.UnimplementedClusterServer
	pb.UnimplementedLeaseServer
	pb.UnimplementedAuthServer
	cluster  *Fake
	ID       uint64
	Name     string
	Listener *bufconn.Listener

	// DropProgress drops progress responses. Withhold drops events, while the member's progress responses claim that it has sent them. Lag
	// delays events, Slow delays the responses to reads of a snapshot, and SlowProbes delays the responses to reads of a single key.
	DropProgress, Withhold atomic.Bool
	Lag, Slow, SlowProbes  time.Duration
	Creates                atomic.Int64
	// Hang withholds every response, including watch confirmations.
	Hang   atomic.Bool
	frozen atomic.Bool
	// HangCreate withholds the confirmation of every watch.
	HangCreate atomic.Bool
	// Refuse refuses connections, Refusals counts them.
	Refuse   atomic.Bool
	Refusals atomic.Int64
	// Unlisted keeps the member out of the member list. RevisionLag is subtracted from the revisions in its responses.
	Unlisted    atomic.Bool
	RevisionLag atomic.Int64
	// stalledAt is the last revision that a stalled member has applied, or zero.
	stalledAt atomic.Int64
	// Dials counts all connections ever made, and Open the open ones. Probes counts the linearizable reads of a single key, and Snapshots
	// the reads of a range. ProgressRequests counts the progress requests, Lists the member list requests, and Logins the logins.
	Dials, Open, Probes, Snapshots, ProgressRequests, Lists, Logins atomic.Int64
}

// Stall makes the member apply no further writes, like a leader whose disk hangs. Its watches report the old revision as their progress,
// and its linearizable reads get no response. After heal, the watches get the events that they have missed.
func (m *FakeMember) Stall() (heal func()) {
	c := m.cluster
	m.stalledAt.Store(c.revision.Load())
	return func() {
		m.stalledAt.Store(0)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.notify()
	}
}

// applied returns the last revision that the member has applied.
func (m *FakeMember) applied() int64 { return cmp.Or(m.stalledAt.Load(), m.cluster.revision.Load()) }

// Freeze stops every byte on the member's connections, which stay open.
func (m *FakeMember) Freeze() { m.frozen.Store(true) }

// Dial connects to a member by name, like a gRPC dialer.
func (f *Fake) Dial(ctx context.Context, name string) (net.Conn, error) {
	for _, m := range f.Members {
		if m.Name != name {
			continue
		}
		if m.Refuse.Load() {
			m.Refusals.Add(1)
			return nil, fmt.Errorf("%s refuses", name)
		}
		conn, err := m.Listener.DialContext(ctx)
		if err != nil {
			return nil, err
		}
		m.Dials.Add(1)
		m.Open.Add(1)
		fake := &fakeConn{Conn: conn, member: m, closed: make(chan struct{})}
		f.mu.Lock()
		f.conns[fake] = true
		f.mu.Unlock()
		return fake, nil
	}
	if f.DialsHang {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return nil, fmt.Errorf("no member %q", name)
}

// StartFake starts a fake with size members, named m0, m1 and so on. It stops when the test ends.
func StartFake(t testing.TB, size int, options ...grpc.ServerOption) *Fake {
	t.Helper()
	c := &Fake{
		ClusterID: 1, keys: make(map[string]*mvccpb.KeyValue), changed: make(chan struct{}), leases: make(map[int64]bool),
		conns: make(map[*fakeConn]bool),
	}
	c.revision.Store(1)
	var servers []*grpc.Server
	var serving sync.WaitGroup
	for i := range size {
		m := &FakeMember{cluster: c, ID: uint64(i + 1), Name: fmt.Sprintf("m%d", i), Listener: bufconn.Listen(1 << 16)}
		c.Members = append(c.Members, m)
		// As in etcd, the connection of a client that pings more often, or without a stream, is closed with too_many_pings.
		pings := grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second})
		server := grpc.NewServer(append(options, pings)...)
		pb.RegisterKVServer(server, m)
		pb.RegisterWatchServer(server, m)
		pb.RegisterClusterServer(server, m)
		pb.RegisterLeaseServer(server, m)
		pb.RegisterAuthServer(server, m)
		servers = append(servers, server)
		serving.Go(func() { _ = server.Serve(m.Listener) })
	}
	t.Cleanup(func() {
		for _, server := range servers {
			server.Stop()
		}
		serving.Wait()
	})
	return c
}

// Endpoints returns the endpoints of all members.
func (f *Fake) Endpoints() (endpoints []string) {
	for _, m := range f.Members {
		endpoints = append(endpoints, "http://"+m.Name)
	}
	return endpoints
}

// DialOptions make a client dial the fake.
func (f *Fake) DialOptions() []grpc.DialOption {
	return []grpc.DialOption{grpc.WithContextDialer(f.Dial)}
}

// Creates returns the number of watches requested from each member.
func (f *Fake) Creates() (list []int64) {
	for _, m := range f.Members {
		list = append(list, m.Creates.Load())
	}
	return list
}

// Probes counts the linearizable reads of a single key on all members.
func (f *Fake) Probes() (n int64) {
	for _, m := range f.Members {
		n += m.Probes.Load()
	}
	return n
}

// Put writes a key, Delete deletes one. They do not block.
func (f *Fake) Put(key, value string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.set(&mvccpb.KeyValue{Key: []byte(key), Value: []byte(value)})
}

func (f *Fake) Delete(key string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.remove(key)
}

// Compact compacts the history up to now. As etcd does with slow watches, it cancels all watches that began before.
func (f *Fake) Compact() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.compacted.Store(f.revision.Load())
	f.notify()
}

// Cut cuts all connections.
func (f *Fake) Cut() {
	for _, m := range f.Members {
		m.Cut()
	}
}

// Cut cuts the member's connections.
func (m *FakeMember) Cut() {
	c := m.cluster
	c.mu.Lock()
	open := slices.Collect(maps.Keys(c.conns))
	c.mu.Unlock()
	for _, conn := range open {
		if conn.member == m {
			_ = conn.Close()
		}
	}
}

// Stop cuts all connections and refuses new ones until resume is called.
func (f *Fake) Stop() (resume func()) {
	for _, m := range f.Members {
		m.Refuse.Store(true)
	}
	f.Cut()
	return func() {
		for _, m := range f.Members {
			m.Refuse.Store(false)
		}
	}
}

// Backup saves the keys and the revision, and restore brings them back. Watches stay open, and are silent until the cluster has reached
// their revision again.
func (f *Fake) Backup() (restore func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	keys, history, revision := maps.Clone(f.keys), slices.Clone(f.history), f.revision.Load()
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.keys, f.history = maps.Clone(keys), slices.Clone(history)
		f.revision.Store(revision)
	}
}

// set writes a key at the next revision. The caller holds the lock.
func (f *Fake) set(kv *mvccpb.KeyValue) {
	kv.ModRevision = f.revision.Add(1)
	kv.CreateRevision = kv.ModRevision
	if old, ok := f.keys[string(kv.Key)]; ok {
		kv.CreateRevision = old.CreateRevision
	}
	f.keys[string(kv.Key)] = kv
	f.appendEvent(&mvccpb.Event{Type: mvccpb.Event_PUT, Kv: kv})
}

// remove deletes a key, if it exists, at the next revision. The caller holds the lock.
func (f *Fake) remove(key string) {
	if f.keys[key] == nil {
		return
	}
	delete(f.keys, key)
	f.appendEvent(&mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: &mvccpb.KeyValue{Key: []byte(key), ModRevision: f.revision.Add(1)}})
}

func (f *Fake) appendEvent(event *mvccpb.Event) {
	f.history = append(f.history, event)
	f.notify()
}

// notify wakes all watches. The caller holds the lock.
func (f *Fake) notify() {
	close(f.changed)
	f.changed = make(chan struct{})
}

func (m *FakeMember) header() *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: m.cluster.ClusterID, MemberId: m.ID, Revision: m.applied() - m.RevisionLag.Load()}
}

func (m *FakeMember) MemberList(ctx context.Context, _ *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	m.Lists.Add(1)
	if err := m.maybeHang(ctx); err != nil {
		return nil, err
	}
	if m.cluster.DenyMemberList.Load() {
		return nil, rpctypes.ErrGRPCPermissionDenied
	}
	resp := &pb.MemberListResponse{Header: m.header(), Members: slices.Clone(m.cluster.ExtraMembers)}
	for _, other := range m.cluster.Members {
		if !other.Unlisted.Load() {
			resp.Members = append(resp.Members,
				&pb.Member{ID: other.ID, Name: other.Name, ClientURLs: []string{"http://" + other.Name}})
		}
	}
	return resp, nil
}

// maybeHang blocks as long as the member hangs and ctx lasts.
func (m *FakeMember) maybeHang(ctx context.Context) error {
	if m.Hang.Load() {
		<-ctx.Done()
		return ctx.Err()
	}
	return nil
}

// delay blocks for d, or until ctx ends. It makes no timer that is due at once: in a bubble, two of those can crash Go's race detector.
func delay(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return nil
	}
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Authenticate counts the passwords that the member was sent. The fake has no users.
func (m *FakeMember) Authenticate(context.Context, *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	m.Logins.Add(1)
	return nil, rpctypes.ErrGRPCAuthNotEnabled
}

func hasPrefix(prefix []byte, key string) bool { return strings.HasPrefix(key, string(prefix)) }
