package managers

import (
	"fmt"
	"time"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/client/subprocess"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

// In an ordinary run, the manager's start reveals how it can be observed, and the harness waits until it is ready. In a trial, a fault at
// startup may keep the manager from ever becoming ready. So a trial copies that knowledge from an earlier run without faults.

// Setup is what a run has learned about its managers, in the form that a trial needs.
type Setup struct {
	sources  Sources
	timing   bound.Timing
	lock     record.Lock
	followed map[string][]delivery.Range // the key ranges that the managers followed, by cluster
}

// Setup returns what the run has found out so far.
func (g *Group) Setup() *Setup {
	s := &Setup{sources: g.Sources(), timing: g.Run.Timing(), lock: g.Lock(), followed: map[string][]delivery.Range{}}
	for _, c := range g.Clusters {
		s.followed[c.Name()] = g.Followed(c)
	}
	return s
}

// Adopt turns the run into a trial that uses the setup of an earlier run without faults. Start then returns as soon as a manager has been
// given its clusters, without waiting for it to be ready.
func (g *Group) Adopt(s *Setup) {
	g.adopted = s
	g.Run.UpdateTiming(func(t *bound.Timing) { *t = s.timing })
	if s.lock.Cluster != "" {
		g.Run.Recorder.Lock(s.lock)
	}
	g.SetSources(s.sources)
	if s.sources.first != nil {
		g.useTraffic(g.Clusters, &clusterUsage{g.Clusters, g.Clusters})
	}
}

// IsTrial reports whether the run has adopted the setup of a healthy run.
func (g *Group) IsTrial() bool { return g.adopted != nil }

// StartTrial starts the program, and does not wait for it.
func (p *Launcher) StartTrial(targets []cluster.Target) error {
	l, err := p.Program.Launch(p.run.Context, targets)
	if err != nil {
		return err
	}
	err = p.FirstApply(p.Clusters)
	p.supervising.Go(func() { p.supervise(l) })
	return err
}

// onExitWhileStarting is onExit for a program whose start a trial has disturbed. The program may then exit with an error, and is restarted.
// A crash, such as a panic, still fails the run.
func (p *Launcher) onExitWhileStarting(pause time.Duration) (restart bool) {
	if ended := p.Program.DescribeExit(); subprocess.RuntimeFault.MatchString(ended) {
		p.run.Fail(runstate.NewRequirement(runstate.NoCrash, "", record.Failed,
			"the program crashed while it was starting, which --restart does not excuse: %s", ended))
		return false
	}
	p.Recorder.UpdateTrial(func(t *trial.Record) { t.Exits++ })
	p.recordExit(pause)
	p.run.Note("program %d ended while it was starting, and is restarted after %v", p.Number, pause)
	return true
}

// Returned returns the error with which a manager's Go code has stopped; nil if none has.
func (g *Group) Returned() error {
	for _, m := range g.Running() {
		if m.caps.Returned != nil && m.caps.Returned() != nil {
			return fmt.Errorf("client %d returned: %w", m.Number, m.caps.Returned())
		}
	}
	return nil
}

// LastExit returns when a program last exited by itself; zero if none has.
func (g *Group) LastExit() (at time.Duration) {
	g.Run.Recorder.Look(func(r *record.Record) {
		for _, f := range r.Faults {
			if f.Name == runstate.SelfExitFault {
				at = f.From
			}
		}
	})
	return at
}
