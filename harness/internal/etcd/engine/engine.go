// Package engine defines the interface between the harness and the engines that run etcd. An [Engine] starts clusters, and [Members] lets
// the harness reach, break and change the members of one. The interface relies only on what every etcd server exposes, so members may run
// as separate processes or in this one. [Certificates] serves the clusters that use TLS.
//
// The engines themselves are the packages virtual, embedded and process in the folder harness. A new engine implements these interfaces
// in a package beside them, with the help of package members, and gets its name for the flag --engine in harness/cli/internal/runner.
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
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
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

	// Engine runs the etcd clusters of a scenario. Packages virtual, embedded and process implement it, all without patching etcd's source.
	Engine interface {
		// Name is the name of the engine, as the command's --engine flag spells it.
		Name() string
		// Timing returns the intervals and timeouts that suit the engine.
		Timing() bound.Timing
		// Dir is the directory in which the engine prefers to keep its data, for example one in memory. Empty: the directory for temporary
		// files.
		Dir() string
		// Run calls body on the engine's clock, and blocks until body and everything that it started has ended. The error names what did
		// not end. If an error in its chain has a method Stuck() bool that returns true, the engine's clock stopped advancing, and the run
		// cannot be judged.
		Run(body func()) error
		// Start starts a cluster. It blocks until every member serves and one leads, and returns an error if ctx ends first.
		Start(ctx context.Context, spec Spec, env Env) (Members, error)
	}

	// Env is what the harness provides to an engine for one cluster.
	Env struct {
		Timing   bound.Timing       // the run's timing
		Board    *point.Board       // the run's failpoints, which the engine evaluates
		Recorder *recorder.Recorder // receives the watches that members serve
		Dir      string             // an existing directory for the cluster, which the harness removes
		Log      *zap.Logger        // receives etcd's log
		// Certificates are the certificates with which the members serve clients over TLS. Nil: they serve without TLS.
		Certificates *Certificates
		// Died, if not nil, is called once for a member that exits by itself, for example because its disk is full or its data is damaged.
		// If a failpoint made a write fail, the cause wraps [point.ErrFailed]. The member is down from then on. Died must not block.
		Died func(member string, cause error)
		// Interceptor, if not nil, intercepts the clients' unary calls at each member, after the member's failpoints.
		Interceptor grpc.UnaryServerInterceptor
		// ServerOptions, if not nil, returns further options for a member's gRPC server. Interceptors in those options run last.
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
		// Close stops all members, and blocks until they have ended. All faults must have been healed. The error describes anything that a
		// dead member has left behind.
		Close() error
	}

	// Addresses tells a manager's clients how to reach the members. Those connections pass through the links, where network faults are
	// injected.
	Addresses interface {
		// Endpoint is the client URL that the member advertises.
		Endpoint(member string) string
		// LookupHost resolves the host name of a member, as [net.Resolver] does.
		LookupHost(ctx context.Context, host string) (addresses []string, err error)
		// DialOptions returns the gRPC options that a manager's clients need. Managers are numbered from 1, as in Env.Recorder.Of. A
		// negative number selects that manager's control client, which uses the same links but is not recorded.
		DialOptions(manager int) []grpc.DialOption
	}

	// Answers gives the harness direct access to the members, bypassing all network faults and failpoints.
	Answers interface {
		// Status returns what a member currently reports about itself. It does not block.
		Status(member string) Status
		// Direct returns a client of one member, or an error if the member is down. The client needs no certificate and no password, even
		// if other clients do. The engine owns the client, and closes it when the member stops. A restarted member has a new one.
		Direct(member string) (Direct, error)
	}

	// Points gives access to the failpoints of the members.
	Points interface {
		// Supports reports whether the engine has this failpoint.
		Supports(n point.Name) bool
		// AwaitActive blocks until the latest change to a member's failpoint has taken effect, so that it applies to every later operation.
		// It returns an error if ctx ends first, or the member goes down.
		AwaitActive(ctx context.Context, member string, n point.Name) error
	}

	// Links are the connections that clients have to the members.
	Links interface {
		// Connections counts the client connections to a member.
		Connections(member string) int
		// CutClients resets the client connections to a member.
		CutClients(member string)
		// StrandClients makes the client connections to a member half-open. They stay open, but everything that is sent on them is lost.
		StrandClients(member string)
		// Stranded counts a member's half-open connections that neither side has closed yet.
		Stranded(member string) int
	}

	// Lives starts and stops the members. Methods that start a member block until it serves. If ctx ends first, they return
	// [ErrNotServing], and the member keeps starting and serves when it can. Methods that stop a member block until it has fully stopped.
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
		// Wipe replaces a member that has lost its disk. It removes the member as Remove does, and adds it again with the same name and
		// addresses, but a new id. After an error other than [ErrNotServing], the member may or may not belong to the cluster.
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
	// LongPaths is implemented by an [Engine] whose updates pass through more goroutines and threads than they do within one process.
	// PathLength returns roughly how many, so that the harness can estimate the total scheduling delay.
	LongPaths interface{ PathLength() int }

	// Doors is implemented by [Addresses] that offer proxies for managers in separate processes. A proxy records a manager's traffic
	// without its cooperation. The method Doors returns a function that opens the manager's proxy for a member, and returns its URL.
	Doors interface {
		Doors(manager int) func(member string) (url string, err error)
	}

	// Lacking is implemented by [Points] that may lack a failpoint which the engine normally has. Lacks returns the reason, or nil if the
	// failpoint is available.
	Lacking interface{ Lacks(n point.Name) error }

	// Learners is implemented by [Members] that support learners. AddLearner is like Add, but adds a learner.
	Learners interface {
		AddLearner(ctx context.Context, member string) error
	}

	// Versions is implemented by [Members] that can run several versions of etcd. Version looks up a version to upgrade to, by its number
	// or as [Next]. After Upgrade, every member that starts runs that version.
	Versions interface {
		Version(wanted string) (found string, err error)
		Upgrade(version string)
	}
)

// Next is the version name that stands for the newest locally built release of etcd's next minor version.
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

// Check returns an error if the cluster's name or its number of members is invalid.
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

// Direct is a client of one member that bypasses injected network faults. If authentication is on, it acts as the user root. The fields
// Leases and Maintenance are etcd's raw gRPC services, which are needed because clientv3 can neither choose the id of a new lease nor raise
// an alarm. The field hides clientv3's method Leases, which is available as Direct.Client.Leases.
type Direct struct {
	*clientv3.Client
	Leases      pb.LeaseClient
	Maintenance pb.MaintenanceClient
}

// AwaitLeader blocks until all members of a cluster that has just been started follow one leader. It checks once every interval. It returns
// an error if ctx ends first. Engines use it.
func AwaitLeader(ctx context.Context, m Answers, spec Spec, every time.Duration) error {
	if err := runstate.PollUntil(ctx, every, func() bool { return agreeOnLeader(m, spec.Names()) }); err != nil {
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
