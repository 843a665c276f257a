package managers

import (
	"context"
	"slices"
	"sync"

	"github.com/stormwatch/stormwatch/harness/internal/judge/kube/objects"
	"github.com/stormwatch/stormwatch/harness/record"
)

// EndWork makes the API servers of a controller refuse further work. It reports whether the managers are a controller.
func (g *Group) EndWork() (isController bool) {
	for _, m := range g.Running() {
		if replica, ok := m.client.(controllerClient); ok {
			replica.program.Server.EndWork()
			isController = true
		}
	}
	return isController
}

// Provoke annotates or deletes some of a controller's objects, as did says. It blocks while the controller may respond, and records what
// has become of each.
func (g *Group) Provoke(did string, deeds []record.Deed) {
	running := g.Running()
	if len(deeds) == 0 || len(running) == 0 {
		return
	}
	// Only the leader's API server is sure to know where the objects are.
	leader := slices.IndexFunc(running, func(m *Manager) bool { return len(m.client.(controllerClient).program.Leases()) > 0 })
	replica := running[max(leader, 0)].client.(controllerClient)
	ctx, cancel := context.WithTimeout(g.Run.Context, objects.ResponseTime+10*g.Run.Timing().RequestTimeout)
	defer cancel()
	var all sync.WaitGroup
	defer all.Wait()
	for _, d := range deeds {
		all.Go(func() {
			sent := g.Run.Elapsed()
			d, err := replica.program.Server.Provoke(ctx, record.Deed{
				Cluster: d.Cluster, Did: did, Foreign: true, Resource: d.Resource, Name: d.Name, Object: d.Object, UID: d.UID,
			}, objects.ResponseTime)
			if err != nil {
				g.Run.Note("%s could not be %s: %v", d.Object, did, err)
				return
			}
			d.At, d.Done = sent, g.Run.Elapsed()
			replica.Recorder.Deed(d)
			g.Run.Note("Stormwatch has %s %s to see how the controller responds", did, d.Object)
		})
	}
}
