package managers

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/extensions/programs/program"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/internal/model/scenario"
)

// Client is the part of a manager that depends on its kind. [GoCode], [Program] and [Replicas] choose the implementation:
//
//	goClient ◄─────── viewlessClient
//	programClient ◄── externalClient, Job, and the replica of package controller
type Client interface {
	// capabilities returns how it is observed, reloaded and stopped.
	capabilities() Capabilities
	// start gives it every cluster that it can be told about, and returns those clusters.
	start() ([]*cluster.Cluster, error)
	// FirstMember returns the index of the member whose endpoint it gets first. The index may wrap around.
	FirstMember(*cluster.Cluster) int
	// endpoint returns where it reaches a member.
	endpoint(*cluster.Member) (string, error)
	// adapt completes the target that it gets for a cluster.
	adapt(*cluster.Cluster, cluster.Target) (cluster.Target, error)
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

// Kind describes a kind of client before any is started. [GoCode] and [Program] return one.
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

	anyLock string  // the prefix of a lock that stands for whichever one a replica is granted
	sources Sources // before the workload and the client's behaviour are known
	create  func(*Manager) (Client, error)
}

// GoCode returns the kind of a client that runs in this process.
func GoCode(viewless bool) Kind {
	if !viewless {
		return Kind{create: func(m *Manager) (Client, error) { return newGoClient(m) }}
	}
	return Kind{OnWire: true, sources: Sources{View: Traffic, Keys: Traffic, Leases: Traffic}, create: func(m *Manager) (Client, error) {
		g, err := newGoClient(m)
		return viewlessClient{g}, err
	}}
}

// Program returns the kind of a client that runs as a separate process.
func Program(e program.Exec) Kind {
	k := Kind{Exec: e, Separate: true, Supervised: true, OnWire: true, sources: Sources{Leases: Traffic}}
	k.create = func(m *Manager) (Client, error) { return newProgramClient(m), nil }
	if e.HasFixedClusters() {
		k.NoReload = fmt.Sprintf("the program only knows about %s, from its command; reloads need a command that names no cluster",
			strings.Join(e.Clusters(), ", "))
	}
	switch {
	case e.Command == "":
		k.Supervised, k.NoReload = false, "the program was started externally, so its clusters cannot be changed"
		k.create = func(m *Manager) (Client, error) { return externalClient{newProgramClient(m)}, nil }
	case e.Job:
		k.create = func(m *Manager) (Client, error) { return Job{newProgramClient(m)}, nil }
	case e.ShowsWork():
		k.sources.Claims = Work
	}
	return k
}

// Replicas returns the kind of a program that has no connection to etcd, and is observed through an audit log. wrap makes each one's client
// from that of an ordinary program.
func Replicas(e program.Exec, anyLock string, wrap func(*Group, *program.Program, Client) Client) Kind {
	k := Program(e)
	if !k.Supervised || e.Job {
		return k
	}

	k.OnWire = false
	k.sources.Claims = AuditLog
	k.anyLock = anyLock
	k.create = func(m *Manager) (Client, error) {
		p := newProgramClient(m)
		return wrap(m.group, p.program, p), nil
	}
	return k
}

// Client returns the part of the manager that depends on its kind.
func (m *Manager) Client() Client { return m.client }

// ExplainStart is the default of a [Client].
func (*Manager) ExplainStart(err error) error { return err }

// Reconciler is the default of a [Client].
func (*Manager) Reconciler() Reconciler { return nil }

// Reconciler stands for managers that share a backlog of objects. A run calls its methods in this order, and may leave some out.
type Reconciler interface {
	// EndFaults returns what the faults have hit. The arguments are fields of its result.
	EndFaults(inScenario, hasCheck bool) *scenario.Hits
	// Drain ends their work, calls wait while they do the rest, and records their objects.
	Drain(wait func())
	// ExtendCheck goes on with a check that has failed, for as long as they may still retry, or have a backlog.
	ExtendCheck(program.CheckResult, AwaitCheckFunc) (program.CheckResult, run.SkipError)
	// ProvokeStuck makes them look at their stuck objects again. That may repair those, so it comes after the user's check.
	ProvokeStuck()
	// EndScenario stops recording their writes.
	EndScenario()
}

// AwaitCheckFunc repeats the user's check until a deadline. skip says why the check does not apply; empty if it does.
type AwaitCheckFunc func(deadline time.Duration) (last program.CheckResult, skip run.SkipError)

// Reconciler returns that of the managers; nil if they have none, or none has started.
func (g *Group) Reconciler() Reconciler {
	if len(g.list) == 0 {
		return nil
	}
	return g.list[0].client.Reconciler()
}
