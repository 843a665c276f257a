package managers

import (
	"context"

	"github.com/stormwatch/stormwatch/harness/internal/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/run"
)

// goClient is Go code that runs in this process.
type goClient struct {
	*Manager
	goCaps Capabilities
}

var errNoProcess = run.SkipError("this fault needs a program that Stormwatch started as a separate process")

func newGoClient(m *Manager) (client, error) {
	g := &goClient{Manager: m}
	return g, run.Catch(func() (err error) {
		m.withLabel(func() { g.goCaps, err = m.group.New(m.Number, m.log) })
		return err
	})
}

func (g *goClient) capabilities() Capabilities {
	caps := g.goCaps
	caps.Internal = g.group.Sources().View == Traffic
	return caps
}

func (g *goClient) start() ([]*cluster.Cluster, error) {
	clusters := g.group.Clusters
	err := g.firstApply(clusters)
	if err == nil && g.Number == 1 && g.group.Sources().View == Traffic {
		err = g.awaitTraffic(clusters)
	}
	return clusters, err
}

// firstMember rotates the endpoints with each Apply, like DNS answers.
func (g *goClient) firstMember(c *cluster.Cluster) int {
	if g.group.OneEndpoint {
		return g.group.placedIndex(c)
	}
	return g.applies
}

func (g *goClient) endpoint(member *cluster.Member) (string, error) { return member.Endpoint(), nil }

func (g *goClient) startControl(ctx context.Context, c *cluster.Cluster) { g.startEtcdControl(ctx, c) }

func (g *goClient) process() (*Process, error) { return nil, errNoProcess }
