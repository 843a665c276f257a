// Package cluster implements the etcd clusters of a run: their members, the workload that writes to them, and the ledger that records those
// writes. Begin with [Cluster], [Workload] and [Ledger].
//
// Package harness exposes Workload and Ledger through aliases, so their methods are public API. It has its own Cluster and Member, which
// have only the methods for scenarios, and can be converted to the types of this package.
package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/inject/rpc"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Cluster is one etcd cluster of a run.
type Cluster struct {
	run      *runstate.Run
	managers Managers
	name     string
	servers  engine.Members // nil until the members have started
	ledger   *Ledger
	load     *load
	programs int     // the number of workload programs that were started
	backup   *backup // the latest backup, or nil; used only by the scenario's goroutine
	auth     bool    // the cluster has users, so authentication can be turned on
	// initialKeys are the workload's Keys, sorted.
	initialKeys []string
	setup       setupState
	// passwords counts the password changes of the manager's user.
	passwords atomic.Int64
	// learners counts the learners that have not been promoted yet.
	learners atomic.Int64
	// testClients is the set of client numbers that were passed to AddClient.
	testClients sync.Map
	// broken means that a member has died without a fault, which ends the run.
	broken atomic.Bool
	// certificates are the TLS certificates of the members and clients. It is nil if the members serve without TLS.
	certificates *engine.Certificates
	requests     *rpc.Requests
	leases       *leaseTable

	mu      sync.Mutex
	onHeal  []func()
	members []*Member
	added   int // the number of members that the cluster has ever had
}

// Member is one of a cluster's members.
type Member struct {
	cluster *Cluster
	name    string
	// died means that a fault made the member crash, and it has not been restarted since.
	died atomic.Bool
	// starts counts how often the member was started after it had stopped.
	starts atomic.Int64
	// lastTerm is the term that the member had when it was last observed running.
	lastTerm atomic.Uint64
}

// Managers is what a cluster needs to know about its managers.
type Managers interface {
	// OwnKeys returns the keys that the managers declare that they maintain in the cluster.
	OwnKeys(*Cluster) []string
	// Outdated reports whether a manager still uses a TLS configuration or a password for the cluster that has been replaced since.
	Outdated(*Cluster) bool
}

// New creates a cluster without starting it. The workload's programs use timing, which is the engine's default and not the manager's.
func New(r *runstate.Run, managers Managers, w *Workload, spec engine.Spec, timing bound.Timing) *Cluster {
	c := &Cluster{run: r, managers: managers, name: spec.Name, load: newLoad(timing.Load), auth: spec.Auth, added: spec.Members}
	c.ledger, c.initialKeys = newLedger(c, w, timing), slices.Sorted(maps.Keys(w.Keys))
	c.requests = &rpc.Requests{Run: r, Cluster: c.name, Compact: c.compactAhead, Disconnect: c.disconnect}
	c.leases = &leaseTable{firstExpiry: map[int64]time.Time{}, removals: map[int64]int{}}
	for _, name := range spec.Names() {
		c.members = append(c.members, &Member{cluster: c, name: name})
	}
	return c
}

// Start starts the members and, if spec.Auth is set, creates the users. If a member dies during the start, or later without a fault that
// explains it, Start's callback invalidates the run and calls abort.
func Start(ctx context.Context, abort func(), c *Cluster, e engine.Engine, spec engine.Spec) (err error) {
	dir := filepath.Join(c.run.Dir, c.name)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	if spec.TLS {
		if c.certificates, err = engine.NewCertificates(filepath.Join(dir, "certificates"), c.name); err != nil {
			return err
		}
	}
	c.servers, err = e.Start(ctx, spec, engine.Env{
		Timing: c.run.Timing(), Board: c.run.Board, Recorder: c.run.Recorder, Dir: dir, Log: c.run.Logs.Members(c.run.Log, c.name),
		Certificates: c.certificates, Interceptor: c.savedLocksInterceptor(), ServerOptions: c.serverOptions,
		Died: func(member string, cause error) {
			if started := ctx.Err() != nil; !started || !errors.Is(cause, point.ErrFailed) {
				c.run.Invalidate(fmt.Errorf("member %s/%s died: %w", c.name, member, cause))
				c.broken.Store(true)
				abort()
				return
			}
			c.run.Note("%s/%s died: %v", c.name, member, cause) // a fault caused the crash, so the run continues
			if m, err := Resolve(c, member); err == nil {
				m.died.Store(true)
			}
		},
	})
	if err == nil && spec.Auth {
		err = c.createUsers(ctx)
	}
	return err
}

// Servers returns the cluster as its engine provides it, nil until Start.
func Servers(c *Cluster) engine.Members { return c.servers }

// AddClient records that a test of package etcdtest has created a client of the cluster, which has the given client number.
func AddClient(c *Cluster, number int) { c.testClients.Store(number, nil) }

// HasClient reports whether AddClient was called with a number.
func HasClient(c *Cluster, number int) bool {
	_, ok := c.testClients.Load(number)
	return ok
}

// Find finds a cluster by name.
func Find(all []*Cluster, name string) (*Cluster, error) {
	for _, c := range all {
		if c.name == name {
			return c, nil
		}
	}
	return nil, fmt.Errorf("no cluster %q in this world, only %v", name, all)
}

// Name returns the name of the cluster.
func (c *Cluster) Name() string { return c.name }

func (c *Cluster) String() string { return c.name }

// Members returns all members of the cluster in order, whether they run or not.
func (c *Cluster) Members() []*Member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.members)
}

// Member finds a member by its name in the cluster ("m1") or by its role ("leader"). If there is none, the scenario ends and the run is not
// judged.
func (c *Cluster) Member(name string) *Member {
	m, err := Resolve(c, name)
	if err != nil {
		c.run.Abort(err)
	}
	return m
}

// Leader returns the member that a majority follows. It blocks until there is one, at most for [bound.Bounds.Election]. If there is none by
// then, the scenario ends and the run is not judged.
func (c *Cluster) Leader() *Member {
	leader, err := c.awaitLeader()
	if err != nil {
		c.run.Abort(err)
	}
	return leader
}

func (c *Cluster) awaitLeader() (leader *Member, err error) {
	found, err := c.run.Await(c.run.Bounds().Election(), func() bool {
		leader = c.currentLeader()
		return leader != nil
	})
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, fmt.Errorf("cluster %s has no leader after %v", c.name, c.run.Bounds().Election())
	}
	return leader, nil
}

// Followers returns the running members that do not lead, in order. It blocks, and may end the scenario, as Leader does.
func (c *Cluster) Followers() []*Member {
	return c.runningExcept(c.Leader())
}

// runningExcept returns the running members except the given one, in order.
func (c *Cluster) runningExcept(except *Member) []*Member {
	return slices.DeleteFunc(c.Members(), func(m *Member) bool { return m == except || !m.Status().Up })
}

// currentLeader returns the member that a majority, itself included, follows now; nil if there is none.
func (c *Cluster) currentLeader() *Member {
	members, statuses := c.statuses()
	leader, _ := majorityLeader(members, statuses)
	return leader
}

// statuses returns the members and what each reports about itself now.
func (c *Cluster) statuses() ([]*Member, []engine.Status) {
	members := c.Members()
	statuses := make([]engine.Status, len(members))
	for i, m := range members {
		statuses[i] = m.Status()
	}
	return members, statuses
}

// majorityLeader returns the member that a majority of the members follows, and its term. It returns nil if there is none.
//
// It does not compare terms to find the leader. That is unnecessary, because two majorities share a member, which follows only one leader.
// It would also be unreliable, because etcd reports the term of the last entry that a member has applied, and a member may apply late. The
// leader's term is therefore the highest that it or any of its followers reports.
func majorityLeader(members []*Member, statuses []engine.Status) (*Member, uint64) {
	for i, s := range statuses {
		if !s.Leads() {
			continue
		}
		followers, term := 0, s.Term
		for _, other := range statuses {
			if other.Up && other.Leader == s.ID {
				followers++
				term = max(term, other.Term)
			}
		}
		if followers > len(members)/2 {
			return members[i], term
		}
	}
	return nil, 0
}

// AddMember adds a new member to the cluster and starts it. It blocks until the member serves. etcd accepts a new member only after all
// others have been connected for five seconds. If ctx ends after the member was added and before it serves, the error is
// [engine.ErrNotServing], and the member belongs to the cluster.
func (c *Cluster) AddMember(ctx context.Context) (*Member, error) {
	m := c.newMember()
	err := c.servers.Add(ctx, m.name)
	if err != nil && !errors.Is(err, engine.ErrNotServing) {
		return nil, err
	}
	c.recordJoin(m)
	return m, err
}

// AddLearner is like [Cluster.AddMember], but adds a learner, which refuses client requests. The learner is in etcd's member list at once,
// but appears in [Cluster.Members] only after promote has made it a voting member.
func (c *Cluster) AddLearner(ctx context.Context) (promote func(context.Context) error, err error) {
	servers, can := c.servers.(engine.Learners)
	if !can {
		return nil, runstate.SkipError("this engine has no learners")
	}
	m := c.newMember()
	err = servers.AddLearner(ctx, m.name)
	if err == nil || errors.Is(err, engine.ErrNotServing) {
		c.learners.Add(1)
	}
	return func(ctx context.Context) error {
		err := c.Do(ctx, func(ctx context.Context, d engine.Direct) error {
			_, err := d.MemberPromote(ctx, m.Status().ID)
			if errors.Is(err, rpctypes.ErrMemberNotLearner) {
				// An earlier attempt has succeeded although it timed out.
				return nil
			}
			return err
		})
		if err == nil {
			c.learners.Add(-1)
			c.recordJoin(m)
		}
		return err
	}, err
}

// newMember returns a Member with the next unused name. It does not add it to the cluster.
func (c *Cluster) newMember() *Member {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.added++
	return &Member{cluster: c, name: fmt.Sprintf("m%d", c.added)}
}

func (c *Cluster) recordJoin(m *Member) {
	c.mu.Lock()
	c.members = append(c.members, m)
	c.mu.Unlock()
	c.run.Recorder.Joined(c.name, m.name)
	c.run.OnJoin(c.name, m.name)
}

// RemoveMember removes a member from the cluster, stops it and deletes its data. It blocks until it has fully stopped.
func (c *Cluster) RemoveMember(ctx context.Context, m *Member) error {
	if err := c.servers.Remove(ctx, m.name); err != nil {
		return err
	}
	c.mu.Lock()
	c.members = slices.DeleteFunc(c.members, func(o *Member) bool { return o == m })
	c.mu.Unlock()
	c.run.Recorder.Departed(c.name, m.name)
	return nil
}

// Certificates returns the certificates of the cluster's members and clients; nil if the members serve without TLS.
func (c *Cluster) Certificates() *engine.Certificates { return c.certificates }

// Outdated reports whether a manager still uses a TLS configuration or a password for the cluster that has been replaced since.
func (c *Cluster) Outdated() bool { return c.managers.Outdated(c) }

// AttachedMembers returns the members that serve the manager's watches now, in order. Without a watch, it returns the member that got the
// last request or lease renewal, or else the members that the manager is connected to.
func (c *Cluster) AttachedMembers() []*Member {
	on := map[string]bool{}
	c.run.Recorder.Look(func(r *record.Record) {
		for _, w := range r.WatchesAt(c.name, c.run.Elapsed()) {
			on[w.Member] = true
		}
	})
	if last := c.run.Recorder.LastAsked(c.name); len(on) == 0 && last != "" {
		on[last] = true
	}
	// In a lab, a connection may belong to any of the user's other clients.
	if len(on) == 0 && c.run.OtherClients != nil {
		return nil
	}
	return slices.DeleteFunc(c.Members(), func(m *Member) bool {
		return !on[m.name] && (len(on) > 0 || c.servers.Connections(m.name) == 0)
	})
}

// Name returns the name of the member in its cluster ("m1").
func (m *Member) Name() string { return m.name }

// Cluster returns the member's cluster.
func (m *Member) Cluster() *Cluster { return m.cluster }

// String returns the member's full name ("alpha/m1").
func (m *Member) String() string { return m.Ref().String() }

// Ref returns the reference to this member by name.
func (m *Member) Ref() Ref { return Ref{m.cluster.name, m.name} }

// Status returns what the member reports about itself now. It does not block.
func (m *Member) Status() engine.Status { return m.cluster.servers.Status(m.name) }

// Term returns a member's current term, or its last known term if the member is down.
func Term(m *Member) uint64 { return cmp.Or(m.Status().Term, m.lastTerm.Load()) }

// Leads reports whether a majority of the cluster follows the member now.
func (m *Member) Leads() bool { return m.cluster.currentLeader() == m }

// Endpoint returns the member's advertised client URL.
func (m *Member) Endpoint() string { return m.cluster.servers.Endpoint(m.name) }

// Kill stops the member at once, see [engine.Lives]. It blocks until it has fully stopped.
func (m *Member) Kill(ctx context.Context) error { return m.cluster.servers.Kill(ctx, m.name) }

// Restart starts a killed member on its data. It blocks until the member serves; if ctx ends first, the error is [engine.ErrNotServing].
func (m *Member) Restart(ctx context.Context) error {
	m.countRestart()
	return m.cluster.servers.Restart(ctx, m.name)
}

func (m *Member) countRestart() {
	m.starts.Add(1)
	m.died.Store(false)
}

// Starts returns how often the member has been restarted by Restart, by Wipe, or by a Restore of its cluster. A fault that has stopped the
// member can use it to detect that another fault has started the member again.
func (m *Member) Starts() int64 { return m.starts.Load() }

// Died reports whether the member has crashed because a failpoint made one of its writes fail, and has not been restarted since.
func (m *Member) Died() bool { return m.died.Load() }

// Wipe removes the member from its cluster, deletes its data and adds it again under its name, see [engine.Lives]. It blocks until the
// member serves; if ctx ends first, the error is [engine.ErrNotServing]. After another error it is not known who belongs to the cluster.
func (m *Member) Wipe(ctx context.Context) error {
	m.countRestart()
	return m.cluster.servers.Wipe(ctx, m.name)
}

// Misadvertise sets whether the member advertises a dead client URL after its next start.
func (m *Member) Misadvertise(wrong bool) { m.cluster.servers.Misadvertise(m.name, wrong) }

// CutClients resets the connections of the member's clients.
func (m *Member) CutClients() { m.cluster.servers.CutClients(m.name) }

// StrandClients makes the connections of the member's clients half-open, see [engine.Links]. A fault that calls it sets Strands
// in its plan's Scope.
func (m *Member) StrandClients() { m.cluster.servers.StrandClients(m.name) }

// Stranded reports whether half-open connections of the member's clients are still open.
func (m *Member) Stranded() bool { return m.cluster.servers.Stranded(m.name) > 0 }

// Direct returns a client of the member that bypasses all links. It fails if the member is down.
func (m *Member) Direct() (engine.Direct, error) { return m.cluster.servers.Direct(m.name) }

// Path returns the full path of the member's failpoint n in this run.
func Path(m *Member, n point.Name) point.Path {
	return m.cluster.run.Board.Path(m.cluster.name, m.name, n)
}
