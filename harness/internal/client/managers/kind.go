package managers

import (
	"context"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/extensions/programs/program"
)

// Client is the part of a manager that depends on its kind. This package implements it for Go code. Packages programs and controller
// build their clients on a [Launcher].
type Client interface {
	// Capabilities returns how it is observed, reloaded and stopped.
	Capabilities() Capabilities
	// Start gives it every cluster that it can be told about, and returns those clusters.
	Start() ([]*cluster.Cluster, error)
	// FirstMember returns the index of the member whose endpoint it gets first. The index may wrap around.
	FirstMember(*cluster.Cluster) int
	// Endpoint returns where it reaches a member.
	Endpoint(*cluster.Member) (string, error)
	// Adapt completes the target that it gets for a cluster.
	Adapt(*cluster.Cluster, cluster.Target) (cluster.Target, error)
	// StartControl starts a control client that reaches the cluster the same way, and runs until ctx ends.
	StartControl(ctx context.Context, c *cluster.Cluster)
	// process returns its process as a target for faults.
	process() (*Process, error)
	// newChecker prepares the command of the user's check, which only a program has.
	newChecker(control []cluster.Target) (*program.Checker, error)
	// goroutines returns the stacks of its goroutines in this process.
	goroutines() []string
	// ExplainStart adds what only this kind of client knows to the error of its start.
	ExplainStart(error) error
	// Reconciler returns what the managers of this kind need at the end of a run; nil if they need nothing.
	Reconciler() Reconciler
}

// Kind describes a kind of client before any is started. [GoCode], programs.Kind and controller.Kind return one.
type Kind struct {
	// Exec is the user's description of a program. It is zero for Go code, which names no clusters and no credentials.
	Exec program.Exec
	// Separate means that the client runs outside this process, and Supervised that the harness starts and stops it there.
	Separate, Supervised bool
	// OnWire means that only its etcd traffic shows how it copes with a fault.
	OnWire bool
	// NoReload says why its clusters cannot be changed; empty if they can.
	NoReload string
	// StartsOnce means that it is Go code that gets only the first cluster, has one instance, and need not stop.
	StartsOnce bool

	// AnyLock is the prefix of a lock that stands for whichever one a replica is granted.
	AnyLock string
	// DefaultSources apply before the workload and the client's behaviour are known.
	DefaultSources Sources
	// Create returns the client of a new manager, and does not start it.
	Create func(*Group, *Manager) (Client, error)
}

// GoCode returns the kind of a client that runs in this process.
func GoCode(viewless bool) Kind {
	if !viewless {
		return Kind{Create: func(_ *Group, m *Manager) (Client, error) { return newGoClient(m) }}
	}

	sources := Sources{View: Traffic, Keys: Traffic, Leases: Traffic}
	return Kind{OnWire: true, DefaultSources: sources, Create: func(_ *Group, m *Manager) (Client, error) {
		g, err := newGoClient(m)
		return viewlessClient{g}, err
	}}
}

// Client returns the part of the manager that depends on its kind.
func (m *Manager) Client() Client { return m.client }

// ExplainStart is the default of a [Client].
func (*Manager) ExplainStart(err error) error { return err }

// Reconciler is the default of a [Client].
func (*Manager) Reconciler() Reconciler { return nil }
