package managers

import (
	"context"

	"github.com/stormwatch/stormwatch/harness/internal/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/kube"
)

// controllerClient is a replica of a Kubernetes controller: a program that reaches etcd through an API server of its own.
type controllerClient struct{ *programClient }

func newControllerClient(m *Manager) (client, error) {
	m.Recorder.Relayed()
	return controllerClient{newProgramClient(m)}, nil
}

// firstMember gives each replica a member of its own if it gets only one, as on the nodes of a control plane.
func (r controllerClient) firstMember(c *cluster.Cluster) int {
	if r.among.OneEndpoint {
		return r.among.placed(c) + r.Number - 1
	}
	return r.among.placed(c)
}

func (r controllerClient) control(ctx context.Context, c *cluster.Cluster) {
	t := r.run.Timing()
	one := &kube.Witness{
		Server: r.program.Server, Cluster: c.Name(), Number: r.Number, Every: controlInterval(t), Timeout: Answered(t),
		Wanted: func() int { return r.Recorder.Doubtful(c.Name()) }, Recorder: r.Recorder, Written: r.among.Workload.Prefixes,
	}
	r.run.Later(func(context.Context) { one.Attend(ctx) })
}
