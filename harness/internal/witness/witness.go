// Package witness implements the control client. It has the manager's endpoints, credentials, links and fault points, but its own
// connection to each member. So the record shows what the manager could have known.
//
//	manager ──┬── links, fault points ── members
//	witness ──┘
package witness

import (
	"context"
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

	"github.com/stormwatch/stormwatch/harness/internal/poll"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Witness asks the members of one cluster. Its fields are set before use.
type Witness struct {
	Cluster string
	// Seats returns, by name, the client configuration for each member that the manager can currently know about. served means that a
	// member has answered recently, so the manager could have read the member list.
	Seats func(served bool) map[string]clientv3.Config
	// Wanted returns zero while nothing can be wrong, and the control client is then idle. The value differs after each change, which makes
	// the control client reconnect, since the manager may have to.
	Wanted func() int
	// Every is how often it reads, and Timeout how long it waits for an answer: longer than the manager does, to tell late answers from
	// lost ones.
	Every, Timeout time.Duration
	// Prefixes are what it watches.
	Prefixes []string
	// More returns further prefixes to watch, which are not known at the start. Nil: there are none.
	More func() []string
	// Keeps says whether the manager needs a lease now. Then the control client tries to hold one too, with the ID Lease. Nil: it asks for
	// none, and writes nothing.
	Keeps func() bool
	Lease int64
	// Recorder receives what it learns: a [record.Recorder].
	Recorder interface {
		Now() time.Duration
		Sight(s record.Sight)
	}

	// The remaining fields are for external clusters, where load matters and no ledger records the writes.

	// Patient makes the control client ask a member again only after its answer.
	Patient bool
	// Ask makes the read. Nil: the default read. Failed receives why a member does not answer.
	Ask    func(ctx context.Context, member string, client *clientv3.Client) error
	Failed func(member string, why error)
	// From is the revision from which the watch of a prefix resumes, and Hear receives what it delivers. Nil: it begins now.
	From func(ctx context.Context, prefix string) int64
	Hear func(member, prefix string, said clientv3.WatchResponse)

	seats    map[string]*seat
	changes  int // the last result of Wanted
	turn     int // how often it has read
	running  sync.WaitGroup
	answered atomic.Int64 // when the last answer came
}

// Attend runs the control client until ctx ends.
func (w *Witness) Attend(ctx context.Context) {
	w.seats = map[string]*seat{}
	poll.Each(ctx, w.Every, func() {
		served := len(w.seats) == 0 || w.Recorder.Now()-time.Duration(w.answered.Load()) < w.Timeout+w.Every
		wanted := w.Seats(served)
		change := w.Wanted()
		if change == 0 {
			clear(wanted)
		}
		for name, s := range w.seats {
			if config, still := wanted[name]; !still || change != w.changes || !s.suits(config) {
				s.again.Store(still)
				s.leave()
				delete(w.seats, name)
			}
		}
		w.changes = change
		w.turn++
		holds := w.Keeps != nil && len(wanted) > 0 && w.turn%leaseTurns == 0 && w.Keeps()
		sent := w.Recorder.Now() // one instant for all members, so that any member's answer counts for the whole round
		for name, config := range wanted {
			if w.seats[name] == nil {
				w.seats[name] = w.take(ctx, name, config)
			}
			s := w.seats[name]
			w.running.Go(func() { s.read(sent) })
			if holds {
				w.running.Go(func() { s.try(sent, true, s.hold) })
			}
		}
	})
	for _, s := range w.seats {
		s.leave()
	}
	w.running.Wait()
}

// window is HTTP/2's initial flow control window.
const window = 64 << 10

// leaseTurns is the number of reads between lease attempts. Leases are long-lived, and every member persists each attempt.
const leaseTurns = 5

// seat is the control client's connection to one member.
type seat struct {
	of     *Witness
	member string
	config clientv3.Config
	ctx    context.Context
	leave  context.CancelFunc
	client chan *clientv3.Client // holds the client once it is there
	asks   atomic.Bool           // a read is under way
	loaded atomic.Bool           // everything has been read once
	again  atomic.Bool           // it is reconnecting, so pending requests will not be answered
}

// take connects to a member. With a password that takes a login, which is tried until it succeeds.
func (w *Witness) take(ctx context.Context, member string, config clientv3.Config) *seat {
	s := &seat{of: w, member: member, config: config, client: make(chan *clientv3.Client, 1)}
	s.ctx, s.leave = context.WithCancel(ctx)
	config.Context, config.DialTimeout = s.ctx, w.Timeout
	// Reconnect immediately, to be the first to know when a member is back.
	again := grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: w.Every, Multiplier: 1, MaxDelay: w.Every}, MinConnectTimeout: w.Timeout}
	config.DialOptions = append(slices.Clone(config.DialOptions), grpc.WithConnectParams(again))
	if !w.Patient {
		// gRPC widens the window with each large answer that it receives. A client that times out and starts over never gets that far.
		config.DialOptions = append(config.DialOptions, grpc.WithInitialWindowSize(window), grpc.WithInitialConnWindowSize(window))
	}
	w.running.Go(func() {
		for s.ctx.Err() == nil {
			client, err := clientv3.New(config)
			if err != nil {
				w.failed(member, err)
				select {
				case <-time.After(w.Timeout):
				case <-s.ctx.Done():
				}
				continue
			}
			prefixes := w.Prefixes
			if w.More != nil {
				prefixes = slices.Concat(prefixes, w.More())
			}
			for _, prefix := range prefixes {
				w.running.Go(func() { s.watch(client, prefix) })
			}
			s.client <- client
			<-s.ctx.Done()
			_ = client.Close()
		}
	})
	return s
}

// suits reports whether the seat has the credentials and the endpoint of another configuration.
func (s *seat) suits(c clientv3.Config) bool {
	return s.config.TLS == c.TLS && s.config.Username == c.Username && s.config.Password == c.Password &&
		s.config.Endpoints[0] == c.Endpoints[0]
}

// read makes one read that needs a quorum.
func (s *seat) read(sent time.Duration) {
	if s.asks.Swap(true) && s.of.Patient {
		return
	}
	defer s.asks.Store(false)
	s.try(sent, false, func(ctx context.Context, client *clientv3.Client) (err error) {
		if s.of.Ask != nil {
			err = s.of.Ask(ctx, s.member, client)
		} else {
			err = s.ask(ctx, client)
		}
		if err != nil {
			s.of.failed(s.member, err)
		}
		return err
	})
}

// try asks the member for something, and records whether and when it was answered.
func (s *seat) try(sent time.Duration, lease bool, ask func(context.Context, *clientv3.Client) error) {
	sight := record.Sight{Cluster: s.of.Cluster, Member: s.member, Sent: sent, Answered: -1, Lease: lease}
	ctx, cancel := context.WithTimeout(s.ctx, s.of.Timeout)
	defer cancel()
	select {
	case client := <-s.client:
		s.client <- client
		if ask(ctx, client) == nil {
			sight.Answered = s.of.Recorder.Now()
			s.of.answered.Store(int64(sight.Answered))
		}
	case <-ctx.Done():
	}
	if s.ctx.Err() == nil || s.again.Load() {
		s.of.Recorder.Sight(sight)
	}
}

func (w *Witness) failed(member string, why error) {
	if w.Failed != nil {
		w.Failed(member, why)
	}
}

// ask makes a read that needs a quorum. The first one through a connection reads everything that the manager watches, as the manager must:
// a large answer takes longer on a slow link. Later reads only count keys.
func (s *seat) ask(ctx context.Context, client *clientv3.Client) error {
	kv := pb.NewKVClient(client.ActiveConnection())
	if s.loaded.Load() || len(s.of.Prefixes) == 0 {
		_, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte{0}, CountOnly: true})
		return err
	}
	for _, prefix := range s.of.Prefixes {
		read := &pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(prefix))}
		if _, err := kv.Range(ctx, read, grpc.MaxCallRecvMsgSize(math.MaxInt32)); err != nil {
			return err
		}
	}
	s.loaded.Store(true)
	return nil
}

// hold concurrently makes every request needed to keep a key under a lease. It leaves no key behind: it puts a nonexistent key with
// IgnoreValue, which etcd processes like any other write before answering that the key is missing.
func (s *seat) hold(ctx context.Context, client *clientv3.Client) error {
	kv, leases := pb.NewKVClient(client.ActiveConnection()), pb.NewLeaseClient(client.ActiveConnection())
	var all errgroup.Group
	all.Go(func() error {
		_, err := leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: s.of.Lease, TTL: int64(s.of.Timeout / time.Second)})
		return unless(err, rpctypes.ErrGRPCLeaseExist)
	})
	all.Go(func() error {
		stream, err := leases.LeaseKeepAlive(ctx)
		if err != nil {
			return err
		}
		if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: s.of.Lease}); err != nil {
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
		return unless(err, rpctypes.ErrGRPCKeyNotFound)
	})
	return all.Wait()
}

// unless returns err, or nil if err is done, which shows that the member processed the request.
func unless(err, done error) error {
	if rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(done) {
		return nil
	}
	return err
}

// watch records when updates arrive through the member.
func (s *seat) watch(client *clientv3.Client, prefix string) {
	poll.Each(s.ctx, s.of.Every, func() { // etcd ends a watch whose member has lost its leader
		from := int64(0)
		if s.of.From != nil {
			from = s.of.From(s.ctx, prefix)
		}
		for answer := range client.Watch(clientv3.WithRequireLeader(s.ctx), prefix, clientv3.WithPrefix(), clientv3.WithRev(from)) {
			if s.of.Hear != nil {
				s.of.Hear(s.member, prefix, answer)
			}
			if n := len(answer.Events); n > 0 && s.ctx.Err() == nil {
				now := s.of.Recorder.Now()
				s.of.Recorder.Sight(record.Sight{
					Cluster: s.of.Cluster, Member: s.member, Sent: now, Answered: now,
					Revision: answer.Events[n-1].Kv.ModRevision,
				})
			}
		}
	})
}
