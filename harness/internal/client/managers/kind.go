package managers

import (
	"context"
	"fmt"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/client/program"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
)

// client is the part of a manager that depends on its kind. [GoCode] and [Program] choose the implementation:
//
//	goClient ◄─────── viewlessClient
//	programClient ◄── externalClient, controllerClient, Job
type client interface {
	// capabilities returns how it is observed, reloaded and stopped.
	capabilities() Capabilities
	// start gives it every cluster that it can be told about, and returns those clusters.
	start() ([]*cluster.Cluster, error)
	// firstMember returns the index of the member whose endpoint it gets first. The index may wrap around.
	firstMember(*cluster.Cluster) int
	// endpoint returns where it reaches a member.
	endpoint(*cluster.Member) (string, error)
	// adapt completes the target that it gets for a cluster.
	adapt(*cluster.Cluster, cluster.Target) (cluster.Target, error)
	// startControl starts a control client that reaches the cluster the same way, and runs until ctx ends.
	startControl(ctx context.Context, c *cluster.Cluster)
	// process returns its process as a target for faults.
	process() (*Process, error)
	// goroutines returns the stacks of its goroutines in this process.
	goroutines() []string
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

	sources Sources // before the workload and the client's behaviour are known
	create  func(*Manager) (client, error)
}

// GoCode returns the kind of a client that runs in this process.
func GoCode(viewless bool) Kind {
	if !viewless {
		return Kind{create: func(m *Manager) (client, error) { return newGoClient(m) }}
	}
	return Kind{OnWire: true, sources: Sources{View: Traffic, Keys: Traffic, Leases: Traffic}, create: func(m *Manager) (client, error) {
		g, err := newGoClient(m)
		return viewlessClient{g}, err
	}}
}

// Program returns the kind of a client that runs as a separate process.
func Program(e program.Exec) Kind {
	k := Kind{Exec: e, Separate: true, Supervised: true, OnWire: true, sources: Sources{Leases: Traffic}}
	k.create = func(m *Manager) (client, error) { return newProgramClient(m), nil }
	if e.HasFixedClusters() {
		k.NoReload = fmt.Sprintf("the program only knows about %s, from its command; reloads need a command that names no cluster",
			strings.Join(e.Clusters(), ", "))
	}
	switch {
	case e.Command == "":
		k.Supervised, k.NoReload = false, "the program was started externally, so its clusters cannot be changed"
		k.create = func(m *Manager) (client, error) { return externalClient{newProgramClient(m)}, nil }
	case e.Job:
		k.create = func(m *Manager) (client, error) { return Job{newProgramClient(m)}, nil }
	case e.Kubernetes: // it has no connection to etcd
		k.OnWire, k.sources.Claims, k.create = false, AuditLog, newControllerClient
	case e.ShowsWork():
		k.sources.Claims = Work
	}
	return k
}
