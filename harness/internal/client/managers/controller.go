package managers

import (
	"context"
	"fmt"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/client/kube"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
)

// controllerClient is a replica of a Kubernetes controller: a program that reaches etcd through an API server of its own.
type controllerClient struct{ *programClient }

func newControllerClient(m *Manager) (client, error) {
	m.Recorder.Relayed()
	return controllerClient{newProgramClient(m)}, nil
}

// explainNamespace adds the fix to the error with which controller-runtime refuses to elect a leader outside a cluster.
func explainNamespace(err error) error {
	if !strings.Contains(err.Error(), "unable to find leader election namespace") {
		return err
	}

	const line = `LeaderElectionNamespace: os.Getenv("POD_NAMESPACE"),`
	return fmt.Errorf("%w\nAdd this line to the options of ctrl.NewManager; Stormwatch sets the variable:\n  %s", err, line)
}

// firstMember gives each replica a member of its own if it gets only one, as on the nodes of a control plane.
func (cc controllerClient) firstMember(c *cluster.Cluster) int {
	if cc.group.OneEndpoint {
		return cc.group.placedIndex(c) + cc.Number - 1
	}
	return cc.group.placedIndex(c)
}

func (cc controllerClient) startControl(ctx context.Context, c *cluster.Cluster) {
	t := cc.run.Timing()
	ctl := &kube.ControlClient{
		Server: cc.program.Server, Cluster: c.Name(), Number: cc.Number, Every: controlInterval(t), Timeout: trouble.ControlTimeout(t),
		Epoch: func() int { return cc.Recorder.Doubtful(c.Name()) }, Recorder: cc.Recorder, WrittenKeys: cc.group.Workload.Prefixes,
	}
	cc.run.Go(func(context.Context) { ctl.Run(ctx) })
}

// ListObjects records a controller's objects, as the first API server that answers has them.
func (g *Group) ListObjects() {
	for _, m := range g.Running() {
		if replica, ok := m.client.(controllerClient); ok {
			err := replica.program.ListObjects()
			if err == nil {
				return
			}
			g.Run.Note("the API server of replica %d did not list the objects: %v", m.Number, err)
		}
	}
}
