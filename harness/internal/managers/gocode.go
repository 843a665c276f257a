package managers

import (
	"context"

	"github.com/stormwatch/stormwatch/harness/internal/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/run"
)

// goClient is Go code that runs in this process.
type goClient struct {
	*Manager
	code Abilities
}

var errNoProcess = run.NotAskedError("this fault needs a program that Stormwatch started as a separate process")

func newGoClient(m *Manager) (client, error) {
	g := &goClient{Manager: m}
	return g, run.Catch(func() (err error) {
		m.do(func() { g.code, err = m.among.Make(m.Number, m.log) })
		return err
	})
}

func (g *goClient) abilities() Abilities { return g.code }

func (g *goClient) start() ([]*cluster.Cluster, error) {
	clusters := g.among.Clusters
	err := g.firstApply(clusters)
	if err == nil && g.Number == 1 && g.among.Sources().View == Traffic {
		err = g.awaitTraffic(clusters)
	}
	return clusters, err
}

// firstMember rotates the endpoints with each Apply, like DNS answers.
func (g *goClient) firstMember(c *cluster.Cluster) int {
	if g.among.OneEndpoint {
		return g.among.placed(c)
	}
	return g.applies
}

func (g *goClient) endpoint(of *cluster.Member) (string, error)     { return of.Endpoint(), nil }
func (g *goClient) control(ctx context.Context, c *cluster.Cluster) { g.controlEtcd(ctx, c) }
func (g *goClient) process() (*Process, error)                      { return nil, errNoProcess }
