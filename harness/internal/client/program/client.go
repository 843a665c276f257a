package program

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/client/observe"
	"github.com/stormwatch/stormwatch/harness/internal/client/subprocess"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// programClient is the [managers.Client] for a manager that runs as a separate process.
type programClient struct {
	*managers.Launcher
	group     *managers.Group
	run       *runstate.Run
	balancers map[*cluster.Cluster]*balancer
}

func newProgramClient(g *managers.Group, m *managers.Manager) *programClient {
	return &programClient{
		Launcher:  managers.NewLauncher(m, programOf(g, m.Number), programClusters(g)),
		group:     g,
		run:       g.Run,
		balancers: map[*cluster.Cluster]*balancer{},
	}
}

// programClusters returns the clusters that the program can use: those that its placeholders name, or all clusters if it names none.
func programClusters(g *managers.Group) []*cluster.Cluster {
	e := g.Kind.Exec
	return slices.DeleteFunc(slices.Clone(g.Clusters), func(c *cluster.Cluster) bool {
		return e.HasFixedClusters() && !slices.Contains(e.Clusters(), c.Name())
	})
}

// programOf returns the [subprocess.Program] for the manager with the given number. All instances share the secrets of the first one.
func programOf(g *managers.Group, manager int) *subprocess.Program {
	newProgram := func(number int, values redact.Secrets) *subprocess.Program {
		return &subprocess.Program{
			Exec: g.Kind.Exec, Run: g.Run, Number: number, Workload: g.Workload, Clusters: g.Clusters, Values: values,
		}
	}
	if g.FirstProgram == nil {
		g.FirstProgram = newProgram(1, cluster.Secrets(g.Workload))
	}
	if manager == 1 {
		return g.FirstProgram
	}
	return newProgram(manager, g.FirstProgram.Values)
}

func (p *programClient) Capabilities() managers.Capabilities {
	prog, claims := p.Program, p.Program.Claims
	if p.group.Sources().Claims == managers.Work {
		claims = p.workClaims
	}
	return managers.Capabilities{
		Manager: observe.Manager{View: prog.View, Internal: true, Claims: claims}, Apply: prog.Apply, Close: p.Stop,
		OwnKeys: prog.OwnKeys, Leases: prog.Leases, HasShownView: prog.HasReported, Outlives: true,
	}
}

// FirstMember returns the index of the member that comes first in the program's endpoints. That is the member on which the scenario places
// the program, since some programs cannot start without their first endpoint. The order stays the same after a restart, because a program
// may use its arguments to find its saved state.
func (p *programClient) FirstMember(c *cluster.Cluster) int { return p.group.PlacedIndex(c) }

func (p *programClient) Endpoint(member *cluster.Member) (string, error) {
	return p.ProxyEndpoint(member)
}

// Adapt adds the paths of the client's certificate files to the target, and routes the target through HAProxy if the user chose --haproxy.
func (p *programClient) Adapt(c *cluster.Cluster, t cluster.Target) (_ cluster.Target, err error) {
	if c.Certificates() != nil {
		t.Files[0], t.Files[1], t.Files[2], err = c.Certificates().ClientFiles()
	}
	if err != nil || !p.Program.Exec.HAProxy {
		return t, err
	}
	return p.balancedTarget(c, t)
}

// externalClient is a program that is running already. It connects to the members directly, and cannot be stopped.
type externalClient struct{ *programClient }

func (externalClient) Endpoint(m *cluster.Member) (string, error) { return m.Endpoint(), nil }
