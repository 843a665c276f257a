package observe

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

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

// This file implements the control client, which measures what a correct client could have known at each moment. It has the manager's
// endpoints and credentials, and suffers the same faults, but keeps a connection to every member. Begin with [ControlClient.Run].
//
//	manager ─────────┬── links, failpoints ── members
//	control client ──┘

// ControlClient is the control client for the members of one cluster. Its fields are set before use.
type ControlClient struct {
	Cluster string
	// Members returns the client configuration for each member that the manager could currently know about, by name. served is true if a
	// member has answered recently, so that the manager could have read the member list.
	Members func(served bool) map[string]clientv3.Config
	// Configured returns the members whose endpoints the manager has been given. If it is nil, all of Members count.
	Configured func() []string
	// Epoch returns a number that changes whenever the faults do. The control client then reconnects, because the manager may have to.
	// While Epoch returns zero, the cluster is known to be healthy, and the control client is idle.
	Epoch func() int
	// Every is the interval between reads, and Timeout is how long each read may take. Timeout is longer than the manager's, so that late
	// answers can be distinguished from lost ones.
	Every, Timeout time.Duration
	// Prefixes are the key prefixes that the control client watches.
	Prefixes []string
	// ExtraPrefixes, if not nil, returns further prefixes to watch, which are not known at the start.
	ExtraPrefixes func() []string
	// NeedsLease reports whether the manager currently needs a lease. If so, the control client also tries to hold one, with the ID Lease.
	// If NeedsLease is nil, the control client requests no lease, and writes nothing.
	NeedsLease func() bool
	Lease      int64
	// Recorder receives the result of each control read. It is normally a [recorder.Recorder].
	Recorder interface {
		Now() time.Duration
		ControlRead(s disruption.ControlRead)
	}

	// The remaining exported fields are for monitoring external clusters, where the load must be low and the writes are not recorded.
	// Sequential makes the control client wait for a member's answer before it sends the next request.
	Sequential bool
	// Read, if not nil, replaces the default read. OnError, if not nil, receives the error of each failed read or login.
	Read    func(ctx context.Context, member string, client *clientv3.Client) error
	OnError func(member string, why error)
	// ResumeRevision returns the revision at which the watch of a prefix starts. If it is nil, the watch starts at the current revision.
	// OnWatch, if not nil, receives each watch response.
	ResumeRevision func(ctx context.Context, prefix string) int64
	OnWatch        func(member, prefix string, response clientv3.WatchResponse)

	members    map[string]*memberClient
	lastEpoch  int // the last result of Epoch
	round      int // the number of rounds of reads so far
	running    sync.WaitGroup
	lastAnswer atomic.Int64 // when a member last answered, as a time.Duration
}

// Run runs the control client until ctx ends.
func (c *ControlClient) Run(ctx context.Context) {
	c.members = map[string]*memberClient{}
	runstate.Poll(ctx, c.Every, func() {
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
		// All reads of a round get the same send time, so that an answer from any member counts for the whole round.
		sent := c.Recorder.Now()
		configured := c.configured(configs)
		for name, config := range configs {
			if c.members[name] == nil {
				c.members[name] = c.connect(ctx, name, config)
			}
			s := c.members[name]
			read := disruption.ControlRead{Sent: sent}
			if slices.Contains(configured, name) {
				read.Endpoints = len(configured)
			}
			c.running.Go(func() { s.read(read) })
			if needsLease {
				c.running.Go(func() { s.measure(disruption.ControlRead{Sent: sent, Lease: true}, s.tryLease) })
			}
		}
	})
	for _, s := range c.members {
		s.cancel()
	}
	c.running.Wait()
}

func (c *ControlClient) configured(members map[string]clientv3.Config) []string {
	if c.Configured == nil {
		return slices.Collect(maps.Keys(members))
	}
	return c.Configured()
}

// initialWindowSize is HTTP/2's initial flow control window.
const initialWindowSize = 64 << 10

// leaseRounds is the number of rounds of reads per attempt to hold a lease. Those attempts are rarer because leases last long, and because
// every member has to write each attempt to disk.
const leaseRounds = 5

// memberClient is the control client's connection to one member.
type memberClient struct {
	parent       *ControlClient
	member       string
	config       clientv3.Config
	ctx          context.Context
	cancel       context.CancelFunc
	client       chan *clientv3.Client // holds the client once it has been created
	loggedIn     atomic.Bool           // a login has succeeded, or none is needed
	reading      atomic.Bool           // a read is under way
	loaded       atomic.Bool           // the first, full read has succeeded
	reconnecting atomic.Bool           // a new connection replaces this one, so its pending requests count as unanswered
}

// connect returns a client for one member, and connects it in the background. With a password, that includes a login, which is retried
// until it succeeds.
func (c *ControlClient) connect(ctx context.Context, member string, config clientv3.Config) *memberClient {
	s := &memberClient{parent: c, member: member, config: config, client: make(chan *clientv3.Client, 1)}
	s.ctx, s.cancel = context.WithCancel(ctx)
	config.Context, config.DialTimeout = s.ctx, c.Timeout
	// Redial at a short, fixed interval, so that the control client notices a member's return before the manager can.
	again := grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: c.Every, Multiplier: 1, MaxDelay: c.Every}, MinConnectTimeout: c.Timeout}
	config.DialOptions = append(slices.Clone(config.DialOptions), grpc.WithConnectParams(again))
	if !c.Sequential {
		// Keep the flow control window at its initial size. gRPC would otherwise widen it with each large response, an advantage that a
		// manager which times out and reconnects never gets.
		config.DialOptions = append(config.DialOptions, grpc.WithInitialWindowSize(initialWindowSize),
			grpc.WithInitialConnWindowSize(initialWindowSize))
	}
	c.running.Go(func() { s.retryLogin(config) })
	return s
}

// retryLogin tries to log in until it succeeds. Any delay would be recorded as an outage, so it starts a new attempt without waiting for
// the previous one, which may have been lost in an election. With Sequential the attempts do not overlap, because each one makes a member
// hash the password.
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

// serve makes one attempt to create the client and log in. The first attempt that succeeds publishes its client, starts the watches, and
// blocks until the context ends.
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

// read makes one linearizable read through the member, and records the result.
func (m *memberClient) read(read disruption.ControlRead) {
	if m.reading.Swap(true) && m.parent.Sequential {
		return
	}
	defer m.reading.Store(false)
	m.measure(read, func(ctx context.Context, client *clientv3.Client) (err error) {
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

// measure sends a request to the member, and records a control read with the time of the answer, or -1 if the request failed.
func (m *memberClient) measure(read disruption.ControlRead, request func(context.Context, *clientv3.Client) error) {
	read.Cluster = m.parent.Cluster
	read.Member = m.member
	read.Answered = -1

	ctx, cancel := context.WithTimeout(m.ctx, m.parent.Timeout)
	defer cancel()
	select {
	case client := <-m.client:
		m.client <- client
		if request(ctx, client) == nil {
			read.Answered = m.parent.Recorder.Now()
			m.parent.lastAnswer.Store(int64(read.Answered))
		}
	case <-ctx.Done():
	}
	if m.ctx.Err() == nil || m.reconnecting.Load() {
		m.parent.Recorder.ControlRead(read)
	}
}

func (c *ControlClient) reportError(member string, why error) {
	if c.OnError != nil {
		c.OnError(member, why)
	}
}

// defaultRead makes a linearizable read. The first read on a connection fetches all watched prefixes, as the manager must, because a large
// response takes longer on a slow link. It also runs an empty transaction, since a correct client may read with one. Later reads only count
// a single key.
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

// readPrefixes reads all keys under the prefixes. If no prefix is given, it makes a minimal read that only counts one key.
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
	// Reopen the watch whenever it ends, which happens when its member loses its leader.
	runstate.Poll(m.ctx, m.parent.Every, func() {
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
				m.parent.Recorder.ControlRead(disruption.ControlRead{
					Cluster: m.parent.Cluster, Member: m.member, Sent: now, Answered: now,
					Revision: answer.Events[n-1].Kv.ModRevision,
				})
			}
		}
	})
}
