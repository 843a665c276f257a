// Package engine defines what an engine provides: etcd clusters, and ways to reach, break and change their members. It relies only on what
// every etcd server exposes, so members may run as separate processes or in this one.
//
// This package serves the harness. Programs and tests rarely import it.
package engine

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/certs"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/point"
	"github.com/stormwatch/stormwatch/harness/record"
)

type (
	// Spec is a cluster to start: a name and 1, 3 or 5 members, which are called m1, m2, …
	Spec struct {
		Name    string
		Members int
		// Auth means that authentication is on, with a user for the manager that may read and write all keys.
		Auth bool
		// TLS means that the members serve their clients over TLS, and that each side must present a certificate.
		TLS bool
	}

	// Engine builds the clusters of a world. Packages virtual, embedded and process have one each; none patches etcd's source.
	Engine interface {
		// Name is the name of the engine, as the command's --engine flag spells it.
		Name() string
		// Timing is the timing that suits the engine.
		Timing() bound.Timing
		// Dir is the directory in which the engine prefers to keep its data, for example one in memory. Empty: the directory for temporary
		// files.
		Dir() string
		// Run calls body in the engine's time, and blocks until body and everything that it started has ended. The error names what did not
		// end. If an error in its chain has a method Stuck() bool that returns true, the engine's time stalled, and the run says nothing
		// about the manager.
		Run(body func()) error
		// Start starts a cluster. It blocks until every member serves and one leads, and returns an error if ctx ends first.
		Start(ctx context.Context, spec Spec, env Env) (Members, error)
	}

	// Env is what a world gives an engine for one cluster.
	Env struct {
		Timing   bound.Timing     // the timing in force
		Board    *point.Board     // the fault points of the world, which the engine evaluates
		Recorder *record.Recorder // receives the watches that members serve
		Dir      string           // the cluster's own directory, which exists; the world removes it
		Log      *zap.Logger      // receives etcd's log
		// Certificates are the certificates with which the members serve clients over TLS. Nil: they serve without TLS.
		Certificates *certs.Certificates
		// Died is called once for a member that ended by itself, for example because its disk is full or its data is damaged, with the
		// cause. If a fault point made a write fail, the cause wraps [point.ErrFailed]. The member is down from then on. Died must not
		// block. Nil: it is not called.
		Died func(member string, cause error)
		// Interceptor receives the unary calls of clients at each member, after its fault points. Nil: there is none.
		Interceptor grpc.UnaryServerInterceptor
		// ServerOptions returns further options for a member's gRPC server, whose interceptors come last. Nil: there are none.
		ServerOptions func(member string) []grpc.ServerOption
	}

	// Members is a running cluster as its engine provides it. Members have the names of the [Spec]. The methods are safe for concurrent
	// use.
	Members interface {
		Addresses
		Answers
		Points
		Links
		Lives
		// Close stops all members, whose faults have healed, and blocks until they have ended. The error says what is left of a member that
		// died.
		Close() error
	}

	// Addresses are where a manager's clients reach the members: through the links.
	Addresses interface {
		// Endpoint is the client URL that the member advertises.
		Endpoint(member string) string
		// LookupHost resolves the host name of a member, as [net.Resolver] does.
		LookupHost(ctx context.Context, host string) (addresses []string, err error)
		// DialOptions returns the gRPC options that a manager's clients need. Managers are numbered from 1, as in Env.Recorder.Of. A
		// negative number selects that manager's control client, which uses the same links but is not recorded.
		DialOptions(manager int) []grpc.DialOption
	}

	// Answers is direct access to the members: the harness queries them through it, bypassing all links and fault points.
	Answers interface {
		// Status is what a member reports about itself now. It does not block.
		Status(member string) Status
		// Direct is a client of one member. It needs no certificate and no password, whether or not other clients do. The engine owns it
		// and closes it when the member stops; a restarted member has a new one. The error says that the member is down.
		Direct(member string) (Direct, error)
	}

	// Points are the fault points of the members.
	Points interface {
		// Supports reports whether the engine has this fault point.
		Supports(n point.Name) bool
		// InForce blocks until the latest switch of a member's point is in force: everything that reaches the point later is subject to it.
		// It returns an error if ctx ends first, or the member goes down.
		InForce(ctx context.Context, member string, n point.Name) error
	}

	// Links are the connections that clients have to the members.
	Links interface {
		// Connections counts the client connections to a member.
		Connections(member string) int
		// CutClients resets them.
		CutClients(member string)
		// StrandClients makes them half-open: they stay open, and everything that is sent on them is lost.
		StrandClients(member string)
		// Stranded counts the half-open ones that neither side has closed.
		Stranded(member string) int
	}

	// Lives is the life cycle of the members: it starts and stops them. Methods that start a member block until it serves. If ctx ends
	// first, they return [ErrNotServing], and the member keeps starting and serves when it can. Methods that stop a member block until it
	// has fully stopped.
	Lives interface {
		// Kill stops a member at once, if it is running: its connections are reset, and it does not transfer its leadership. Its data is
		// kept.
		Kill(ctx context.Context, member string) error
		// Restart starts a stopped member with its existing data.
		Restart(ctx context.Context, member string) error
		// Add adds a new member to the cluster and starts it. The name must be new.
		Add(ctx context.Context, member string) error
		// Remove removes a member from the cluster, stops it if it is running, and deletes its data.
		Remove(ctx context.Context, member string) error
		// Wipe replaces a member that lost its disk: it removes it as Remove does, and adds it again under its name and addresses, with
		// another id. After an error that is not [ErrNotServing] the member may or may not belong to the cluster.
		Wipe(ctx context.Context, member string) error
		// Restore replaces the data of all members, which must be stopped, with a backup: a file with the response of etcd's Snapshot call.
		// It does what etcdutl's snapshot restore does, with the cluster's present members and addresses, and its initial token. Then it
		// starts all members. After an error that is not [ErrNotServing] the data of some members may be gone.
		Restore(ctx context.Context, backup string) error
		// Dir is the directory with the data of a member.
		Dir(member string) string
		// Misadvertise sets whether a member advertises a dead client URL from its next start on. It still serves at its real URL.
		Misadvertise(member string, wrong bool)
	}
)

// Optional interfaces, which the harness detects by type assertion.
type (
	// LongPaths is an [Engine] in which an update passes through more goroutines and threads than in this process, about PathLength, until
	// the manager shows it.
	LongPaths interface{ PathLength() int }

	// Doors are client proxies, which [Addresses] may offer for managers in separate processes. A proxy records their traffic without their
	// cooperation. The method Doors returns a function that opens the proxy for a member.
	Doors interface {
		Doors(manager int) func(member string) (url string, err error)
	}

	// Lacking are [Points] that may lack a point which the engine normally has. Lacks returns the reason, or nil if the point is available.
	Lacking interface{ Lacks(n point.Name) error }

	// Learners are [Members] that can have learners. AddLearner is like Add, but adds a learner.
	Learners interface {
		AddLearner(ctx context.Context, member string) error
	}

	// Versions are [Members] that can run several versions of etcd. Version finds one that they can be upgraded to, by its number or as
	// [Next]. Upgrade makes the members that start from now on run it.
	Versions interface {
		Version(wanted string) (found string, err error)
		Upgrade(version string)
	}
)

// Next tells Upgrade to use the newest built release of the next minor version.
const Next = "next"

// ErrNotServing means that a member was started and runs, but did not serve in time, for example because there is no quorum.
var ErrNotServing = errors.New("it is running but not serving yet")

// Names returns the names of the cluster's initial members.
func (s Spec) Names() []string {
	names := make([]string, s.Members)
	for i := range names {
		names[i] = fmt.Sprintf("m%d", i+1)
	}
	return names
}

var clusterName = regexp.MustCompile(`^[a-z][a-z0-9-]*$`)

// Check returns an error for a cluster that no world can have.
func (s Spec) Check() error {
	switch {
	case !clusterName.MatchString(s.Name):
		return fmt.Errorf("cluster name %q: want a lower-case letter, then letters, digits and dashes", s.Name)
	case !slices.Contains([]int{1, 3, 5}, s.Members):
		return fmt.Errorf("cluster %s has %d members: want 1, 3 or 5", s.Name, s.Members)
	}
	return nil
}

// Status is what a member reports about itself; other members may disagree. The zero value is a member that is down.
type Status struct {
	Up     bool   // it serves clients
	ID     uint64 // its raft id, as in the member list
	Leader uint64 // the id of the member that it follows, zero if none
	Term   uint64
	// Applied is the raft log index of the last entry that it has applied. Of two members, the one with the higher index has newer data.
	Applied uint64
}

// Leads reports whether the member believes that it is the leader.
func (s Status) Leads() bool { return s.Up && s.ID != 0 && s.Leader == s.ID }

// Direct is a client of one member whose connection bypasses the links. If authentication is on, its calls are made as the user root. It
// has the methods of clientv3.Client except Leases (that is Direct.Client.Leases). Leases and Maintenance are etcd's gRPC services, because
// clientv3 can neither choose the id of a lease that it grants nor raise an alarm.
type Direct struct {
	*clientv3.Client
	Leases      pb.LeaseClient
	Maintenance pb.MaintenanceClient
}

// AwaitLeader blocks until all members of a cluster that has just been started follow one leader. It checks once every interval. It returns
// an error if ctx ends first. Engines use it.
func AwaitLeader(ctx context.Context, m Answers, spec Spec, every time.Duration) error {
	if err := run.PollUntil(ctx, every, func() bool { return agreeOnLeader(m, spec.Names()) }); err != nil {
		return fmt.Errorf("cluster %s has no leader yet: %w", spec.Name, err)
	}
	return nil
}

// agreeOnLeader reports whether all members are up and follow the same leader.
func agreeOnLeader(m Answers, names []string) bool {
	var leader uint64
	for _, name := range names {
		s := m.Status(name)
		if !s.Up || s.Leader == 0 || leader != 0 && s.Leader != leader {
			return false
		}
		leader = s.Leader
	}
	return true
}
