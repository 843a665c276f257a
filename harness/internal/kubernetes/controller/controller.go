// Package controller runs the replicas of a Kubernetes controller as managers. It also implements the faults that fail the controller's
// writes, delete its parent objects, and delay its cache. A parent is a top-level object that another client wrote, such as a custom
// resource; see objects.WriteKind.
//
// Begin reading at [Kind], and then writetraps.go.
package controller

import (
	"context"
	"fmt"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/client/program"
	"github.com/stormwatch/stormwatch/harness/internal/client/subprocess"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/inject/link"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/apiserver"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
)

// Kind returns the [managers.Kind] for a Kubernetes controller.
func Kind(e subprocess.Exec) managers.Kind {
	return program.Replicas(e, apiserver.LeaseKey(""), newReplica)
}

// group is the state that all replicas in a run share.
type group struct {
	*managers.Group
	history apiserver.History
	hits    hitList
}

// replicas returns the replicas that are running.
func (g *group) replicas() (running []*replica) {
	for _, m := range g.Running() {
		running = append(running, m.Client().(*replica))
	}
	return running
}

// replica is a program that reaches etcd through an API server of its own.
type replica struct {
	managers.Client
	group   *group
	program *subprocess.Program
}

func newReplica(all *managers.Group, p *subprocess.Program, client managers.Client) managers.Client {
	g := &group{Group: all}
	if all.Started() > 0 {
		g = all.FirstClient().(*replica).group
	}

	p.History = &g.history
	p.Recorder.Relayed()
	return &replica{client, g, p}
}

// replicaOf returns the replica that runs as process p, or [managers.ErrNoAPIServer] if p is not a controller.
func replicaOf(p *managers.Process) (*replica, error) {
	r, ok := managers.ClientOf(p).(*replica)
	if !ok || r.program.Server == nil {
		return nil, managers.ErrNoAPIServer
	}
	return r, nil
}

// APILink returns the link between a controller and its API server.
func APILink(p *managers.Process) (*link.Link, error) {
	r, err := replicaOf(p)
	if err != nil {
		return nil, err
	}
	return r.program.Server.Link, nil
}

// ExplainStart adds advice to the error with which controller-runtime refuses to run a leader election outside a Kubernetes cluster.
func (*replica) ExplainStart(err error) error {
	if !strings.Contains(err.Error(), "unable to find leader election namespace") {
		return err
	}

	const line = `LeaderElectionNamespace: os.Getenv("POD_NAMESPACE"),`
	return fmt.Errorf("%w\nAdd this line to the options of ctrl.NewManager; Stormwatch sets the variable:\n  %s", err, line)
}

// FirstMember returns the index of the etcd member that the replica's API server lists first. With --one-endpoint, each replica gets a
// different member, as on the nodes of a real control plane.
func (r *replica) FirstMember(c *cluster.Cluster) int {
	if r.group.OneEndpoint {
		return r.group.PlacedIndex(c) + r.program.Number - 1
	}
	return r.group.PlacedIndex(c)
}

func (r *replica) StartControl(ctx context.Context, c *cluster.Cluster) {
	p := r.program
	t := p.Run.Timing()
	ctl := &apiserver.ControlClient{
		Server: p.Server, Cluster: c.Name(), Number: p.Number, Every: managers.ControlInterval(t), Timeout: disruption.ControlTimeout(t),
		Epoch: func() int { return p.Recorder.ControlRound(c.Name()) }, Recorder: p.Recorder, WrittenKeys: r.group.Workload.Prefixes,
	}
	p.Run.Go(func(context.Context) { ctl.Run(ctx) })
}
