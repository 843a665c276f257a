// Package control implements the control client. It has the manager's endpoints, credentials, links and fault points, but its own
// connection to each member. So the record shows what the manager could have known.
//
//	manager ─────────┬── links, fault points ── members
//	control client ──┘
package control

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Client is the control client for the members of one cluster. Its fields are set before use.
type Client struct {
	Cluster string
	// Members returns, by name, the client configuration for each member that the manager can currently know about. served means that a
	// member has answered recently, so the manager could have read the member list.
	Members func(served bool) map[string]clientv3.Config
	// Configured returns the members whose endpoints the manager has been given. Nil: all of Members.
	Configured func() []string
	// Epoch returns zero while nothing can be wrong, and the control client is then idle. The value differs after each change, which makes
	// the control client reconnect, since the manager may have to.
	Epoch func() int
	// Every is how often it reads, and Timeout how long it waits for an answer: longer than the manager does, to tell late answers from
	// lost ones.
	Every, Timeout time.Duration
	// Prefixes are what it watches.
	Prefixes []string
	// ExtraPrefixes returns further prefixes to watch, which are not known at the start. Nil: there are none.
	ExtraPrefixes func() []string
	// NeedsLease says whether the manager needs a lease now. Then the control client tries to hold one too, with the ID Lease. Nil: it asks
	// for none, and writes nothing.
	NeedsLease func() bool
	Lease      int64
	// Recorder receives what it learns: a [record.Recorder].
	Recorder interface {
		Now() time.Duration
		Sight(s record.Sight)
	}

	// The remaining fields are for external clusters, where load matters and no ledger records the writes. Sequential makes the control
	// client wait for a member's answer before it sends the next request.
	Sequential bool
	// Read makes the read. Nil: the default read. OnError receives why a member does not answer.
	Read    func(ctx context.Context, member string, client *clientv3.Client) error
	OnError func(member string, why error)
	// ResumeRevision is the revision from which the watch of a prefix resumes, and OnWatch receives what it delivers. Nil: it begins now.
	ResumeRevision func(ctx context.Context, prefix string) int64
	OnWatch        func(member, prefix string, response clientv3.WatchResponse)

	members    map[string]*memberClient
	lastEpoch  int // the last result of Epoch
	round      int // how often it has read
	running    sync.WaitGroup
	lastAnswer atomic.Int64 // when the last answer came
}

// Run runs the control client until ctx ends.
func (c *Client) Run(ctx context.Context) {
	c.members = map[string]*memberClient{}
	run.Poll(ctx, c.Every, func() {
		served := len(c.members) == 0 || c.Recorder.Now()-time.Duration(c.lastAnswer.Load()) < c.Timeout+c.Every
		configs := c.Members(served)
		epoch := c.Epoch()
		if epoch == 0 {
			clear(configs)
		}
		for name, s := range c.members {
			if config, still := configs[name]; !still || epoch != c.lastEpoch || !s.matches(config) {
				s.reconnecting.Store(still)
				s.cancel()
				delete(c.members, name)
			}
		}
		c.lastEpoch = epoch
		c.round++
		needsLease := c.NeedsLease != nil && len(configs) > 0 && c.round%leaseRounds == 0 && c.NeedsLease()
		sent := c.Recorder.Now() // one instant for all members, so that any member's answer counts for the whole round
		configured := c.configured(configs)
		for name, config := range configs {
			if c.members[name] == nil {
				c.members[name] = c.connect(ctx, name, config)
			}
			s := c.members[name]
			read := record.Sight{Sent: sent}
			if slices.Contains(configured, name) {
				read.Endpoints = len(configured)
			}
			c.running.Go(func() { s.read(read) })
			if needsLease {
				c.running.Go(func() { s.measure(record.Sight{Sent: sent, Lease: true}, s.tryLease) })
			}
		}
	})
	for _, s := range c.members {
		s.cancel()
	}
	c.running.Wait()
}

func (c *Client) configured(members map[string]clientv3.Config) []string {
	if c.Configured == nil {
		return slices.Collect(maps.Keys(members))
	}
	return c.Configured()
}

// initialWindowSize is HTTP/2's initial flow control window.
const initialWindowSize = 64 << 10

// leaseRounds is the number of reads between lease attempts. Leases are long-lived, and every member persists each attempt.
const leaseRounds = 5

// memberClient is the control client's connection to one member.
type memberClient struct {
	parent       *Client
	member       string
	config       clientv3.Config
	ctx          context.Context
	cancel       context.CancelFunc
	client       chan *clientv3.Client // holds the client once it is there
	loggedIn     atomic.Bool           // a login has succeeded, or none is needed
	reading      atomic.Bool           // a read is under way
	loaded       atomic.Bool           // everything has been read once
	reconnecting atomic.Bool           // it is reconnecting, so pending requests will not be answered
}

// connect connects to a member. With a password that takes a login, which is tried until it succeeds.
func (c *Client) connect(ctx context.Context, member string, config clientv3.Config) *memberClient {
	s := &memberClient{parent: c, member: member, config: config, client: make(chan *clientv3.Client, 1)}
	s.ctx, s.cancel = context.WithCancel(ctx)
	config.Context, config.DialTimeout = s.ctx, c.Timeout
	// Reconnect immediately, to be the first to know when a member is back.
	again := grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: c.Every, Multiplier: 1, MaxDelay: c.Every}, MinConnectTimeout: c.Timeout}
	config.DialOptions = append(slices.Clone(config.DialOptions), grpc.WithConnectParams(again))
	if !c.Sequential {
		// gRPC widens the window with each large answer that it receives. A client that times out and starts over never gets that far.
		config.DialOptions = append(config.DialOptions, grpc.WithInitialWindowSize(initialWindowSize),
			grpc.WithInitialConnWindowSize(initialWindowSize))
	}
	c.running.Go(func() { s.retryLogin(config) })
	return s
}

// retryLogin logs in until that succeeds. Any delay would be recorded as an outage, so it does not wait for the last attempt, which an
// election may have lost. External clusters are spared that, since each attempt makes a member hash the password.
func (m *memberClient) retryLogin(config clientv3.Config) {
	c := m.parent
	for m.ctx.Err() == nil && !m.loggedIn.Load() {
		pause := c.Every / 2
		if c.Sequential {
			pause = c.Timeout
			m.serve(config)
		} else {
			c.running.Go(func() { m.serve(config) })
		}

		select {
		case <-time.After(pause):
		case <-m.ctx.Done():
		}
	}
}

// serve makes one attempt to log in. The first that succeeds provides the client and its watches, and blocks until the context ends.
func (m *memberClient) serve(config clientv3.Config) {
	c := m.parent
	client, err := clientv3.New(config)
	if err != nil {
		c.reportError(m.member, err)
		return
	}
	defer client.Close()
	if m.loggedIn.Swap(true) {
		return
	}

	prefixes := c.Prefixes
	if c.ExtraPrefixes != nil {
		prefixes = slices.Concat(prefixes, c.ExtraPrefixes())
	}
	for _, prefix := range prefixes {
		c.running.Go(func() { m.watch(client, prefix) })
	}
	m.client <- client
	<-m.ctx.Done()
}

// matches reports whether the client has the credentials and the endpoint of another configuration.
func (m *memberClient) matches(c clientv3.Config) bool {
	return m.config.TLS == c.TLS && m.config.Username == c.Username && m.config.Password == c.Password &&
		m.config.Endpoints[0] == c.Endpoints[0]
}

// read makes one read that needs a quorum.
func (m *memberClient) read(sight record.Sight) {
	if m.reading.Swap(true) && m.parent.Sequential {
		return
	}
	defer m.reading.Store(false)
	m.measure(sight, func(ctx context.Context, client *clientv3.Client) (err error) {
		if m.parent.Read != nil {
			err = m.parent.Read(ctx, m.member, client)
		} else {
			err = m.defaultRead(ctx, client)
		}
		if err != nil {
			m.parent.reportError(m.member, err)
		}
		return err
	})
}

// measure sends the member a request, and records the sight with whether and when it was answered.
func (m *memberClient) measure(sight record.Sight, request func(context.Context, *clientv3.Client) error) {
	sight.Cluster = m.parent.Cluster
	sight.Member = m.member
	sight.Answered = -1

	ctx, cancel := context.WithTimeout(m.ctx, m.parent.Timeout)
	defer cancel()
	select {
	case client := <-m.client:
		m.client <- client
		if request(ctx, client) == nil {
			sight.Answered = m.parent.Recorder.Now()
			m.parent.lastAnswer.Store(int64(sight.Answered))
		}
	case <-ctx.Done():
	}
	if m.ctx.Err() == nil || m.reconnecting.Load() {
		m.parent.Recorder.Sight(sight)
	}
}

func (c *Client) reportError(member string, why error) {
	if c.OnError != nil {
		c.OnError(member, why)
	}
}

// defaultRead makes a read that needs a quorum. The first one through a connection reads everything that the manager watches, as the
// manager must: a large answer takes longer on a slow link. It also makes a transaction, since a correct client may read with one. Later
// reads only count keys.
func (m *memberClient) defaultRead(ctx context.Context, client *clientv3.Client) error {
	kv := pb.NewKVClient(client.ActiveConnection())
	if m.loaded.Load() {
		return readPrefixes(ctx, kv, nil)
	}

	var both errgroup.Group
	both.Go(func() error { return readPrefixes(ctx, kv, m.parent.Prefixes) })
	both.Go(func() error {
		_, err := kv.Txn(ctx, &pb.TxnRequest{})
		return err
	})
	if err := both.Wait(); err != nil {
		return err
	}
	m.loaded.Store(true)
	return nil
}

// readPrefixes reads all keys under the prefixes. If there are none, it counts one key.
func readPrefixes(ctx context.Context, kv pb.KVClient, prefixes []string) error {
	if len(prefixes) == 0 {
		_, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte{0}, CountOnly: true})
		return err
	}
	for _, prefix := range prefixes {
		read := &pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(prefix))}
		if _, err := kv.Range(ctx, read, grpc.MaxCallRecvMsgSize(math.MaxInt32)); err != nil {
			return err
		}
	}
	return nil
}

// tryLease concurrently makes every request needed to keep a key under a lease. It leaves no key behind: it puts a nonexistent key with
// IgnoreValue, which etcd processes like any other write before answering that the key is missing.
func (m *memberClient) tryLease(ctx context.Context, client *clientv3.Client) error {
	kv, leases := pb.NewKVClient(client.ActiveConnection()), pb.NewLeaseClient(client.ActiveConnection())
	var all errgroup.Group
	all.Go(func() error {
		_, err := leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: m.parent.Lease, TTL: int64(m.parent.Timeout / time.Second)})
		return ignoreError(err, rpctypes.ErrGRPCLeaseExist)
	})
	all.Go(func() error {
		stream, err := leases.LeaseKeepAlive(ctx)
		if err != nil {
			return err
		}
		if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: m.parent.Lease}); err != nil {
			return err
		}
		_, err = stream.Recv()
		return err
	})
	all.Go(func() error {
		_, err := kv.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{
			RequestRange: &pb.RangeRequest{Key: []byte{0}, CountOnly: true},
		}}}})
		return err
	})
	all.Go(func() error {
		_, err := kv.Put(ctx, &pb.PutRequest{Key: []byte("stormwatch/witness"), IgnoreValue: true})
		return ignoreError(err, rpctypes.ErrGRPCKeyNotFound)
	})
	return all.Wait()
}

// ignoreError returns err, or nil if it is the expected error, which shows that the member processed the request.
func ignoreError(err, expected error) error {
	if rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(expected) {
		return nil
	}
	return err
}

// watch records when updates arrive through the member.
func (m *memberClient) watch(client *clientv3.Client, prefix string) {
	run.Poll(m.ctx, m.parent.Every, func() { // etcd ends a watch whose member has lost its leader
		from := int64(0)
		if m.parent.ResumeRevision != nil {
			from = m.parent.ResumeRevision(m.ctx, prefix)
		}
		for answer := range client.Watch(clientv3.WithRequireLeader(m.ctx), prefix, clientv3.WithPrefix(), clientv3.WithRev(from)) {
			if m.parent.OnWatch != nil {
				m.parent.OnWatch(m.member, prefix, answer)
			}
			if n := len(answer.Events); n > 0 && m.ctx.Err() == nil {
				now := m.parent.Recorder.Now()
				m.parent.Recorder.Sight(record.Sight{
					Cluster: m.parent.Cluster, Member: m.member, Sent: now, Answered: now,
					Revision: answer.Events[n-1].Kv.ModRevision,
				})
			}
		}
	})
}
