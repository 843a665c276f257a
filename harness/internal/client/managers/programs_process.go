package managers

import (
	"context"
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
)

// Process is a manager's process, as a target for faults. Each method returns a function that undoes it.
type Process struct{ client *Launcher }

// Process returns the process of the manager with this number. It fails for an in-process manager, which cannot be stopped separately.
func (g *Group) Process(number int) (*Process, error) {
	running := g.Running()
	i := slices.IndexFunc(running, func(m *Manager) bool { return m.Number == number })
	if i < 0 {
		return nil, fmt.Errorf("there is no manager %d", number)
	}
	return running[i].client.process()
}

// Pause stops the whole process, as when its machine is suspended. A paused process can do no harm, so its views and claims are not
// recorded until it resumes. If pauses overlap, the process resumes when the last one is undone.
func (p *Process) Pause(context.Context) (undo func(context.Context) error, err error) {
	resumeChecks := p.client.suspendChecks()
	if p.client.down.pauses.Add(1) == 1 {
		p.client.Program.SetPaused(true)
	}
	p.client.Program.Process().Pause()
	return func(context.Context) error {
		defer resumeChecks()
		if p.client.down.pauses.Add(-1) > 0 {
			return nil
		}
		p.client.Program.Process().Resume()
		p.client.Program.SetPaused(false)
		return p.client.run.Sleep(p.client.run.Bounds().DeliveryTime()) // gives the program time to report a new view
	}, nil
}

// Kill kills the process and everything it started, even while it is starting. undo restarts the program, and waits until it has data. If
// it gets none in time, the run fails. The time limit is extended while other faults keep the program from reaching its clusters.
func (p *Process) Kill(context.Context) (undo func(context.Context) error, err error) {
	resumeChecks := p.client.suspendChecks()
	p.client.kill()
	return func(ctx context.Context) error {
		ended, err := p.client.restart(ctx)
		if ended {
			resumeChecks()
		}
		return err
	}, nil
}

// HangDisk makes every sync of a file by the process hang. If such faults overlap, the syncs continue when the last one is undone.
func (p *Process) HangDisk(context.Context) (undo func(context.Context) error, err error) {
	disk := p.client.Program.Process()
	return func(context.Context) error { return disk.HangDisk(false) }, disk.HangDisk(true)
}

// pauseObserving ends the manager's tenure of each of its clusters, and returns those clusters for resumeObserving. It is used so that a
// manager is not checked while its process is not running.
func (m *Manager) pauseObserving() (clusters []*cluster.Cluster) {
	clusters = slices.DeleteFunc(slices.Clone(m.group.Clusters), func(c *cluster.Cluster) bool { return !m.Has(c) })
	for _, c := range clusters {
		m.Recorder.Taken(c.Name())
		m.endTenure(c)
	}
	return clusters
}

func (m *Manager) resumeObserving(clusters []*cluster.Cluster) {
	for _, c := range clusters {
		// A reload may already have given the cluster back to the manager.
		if !m.Has(c) {
			m.beginTenure(c)
		}
	}
}
