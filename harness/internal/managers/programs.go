package managers

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/engine"
	"github.com/stormwatch/stormwatch/harness/internal/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/command"
	"github.com/stormwatch/stormwatch/harness/internal/kube"
	"github.com/stormwatch/stormwatch/harness/internal/observe"
	"github.com/stormwatch/stormwatch/harness/internal/program"
	"github.com/stormwatch/stormwatch/harness/internal/run"
	"github.com/stormwatch/stormwatch/harness/internal/trouble"
	"github.com/stormwatch/stormwatch/harness/link"
	"github.com/stormwatch/stormwatch/harness/record"
)

// launch starts a program and blocks until it has shown data from each of its clusters. The run counts from then on. If the program shows
// none, that is a usage error.
func (m *Manager) launch() ([]*cluster.Cluster, error) {
	all, e := m.among, *m.among.Exec
	clusters := slices.DeleteFunc(slices.Clone(all.Clusters), func(c *cluster.Cluster) bool {
		return e.Fixed() && !slices.Contains(e.Clusters(), c.Name())
	})
	all.valuesOnce.Do(func() { all.values = command.SecretsIn(all.Workload.Keys) })
	var p *program.Program
	p = &program.Program{
		Exec: e, Run: m.run, Number: m.Number, Workload: all.Workload, Log: m.log, Recorder: m.Recorder, Holders: &all.holders,
		Values: all.values,
		Died: func(how func() string, pause time.Duration) (again bool) {
			if again = m.mayStartAgain(clusters, pause); again {
				m.run.Note("program %d ended by itself, and is restarted after %v", m.Number, pause)
				return true
			}
			m.lose() // immediately, since its last view is aging
			why, ended := "", how()
			switch {
			case p.LetGo() && p.Running().Succeeded():
				m.Recorder.Check(run.Expectation(run.NoCrash, "", record.NotAsked,
					"program %d released everything it owned, and exited with status 0: its job may be done", m.Number))
				return false
			case e.Restart:
				why = "no fault explains it: "
			case m.troubled(clusters):
				ended += "\nif a supervisor restarts it in production, add --restart"
			}
			m.run.Fail(run.Expectation(run.NoCrash, "", record.Failed, "the program ended by itself: %s%s", why, ended))
			return false
		},
	}
	if e.Kubernetes {
		m.Recorder.Relayed()
	} else if e.Command != "" && (m.Number == 1 || all.Viewless.Load()) {
		p.Unjudged = func() string { why, flag := m.unjudged(clusters); return why + ". " + flag }
		p.ReadyWithoutView = func(started time.Duration, last bool) bool { return m.readyWithoutView(clusters, started, last) }
	}
	p.NoFacts.Store(all.NoFacts != "") // the first manager may have shown that there are none
	m.program = p
	m.does = Abilities{
		Manager: observe.Manager{View: p.View, Claims: p.Claims}, Apply: p.Apply, Close: p.Close, OwnKeys: p.OwnKeys,
		Outlives: true,
	}
	targets, err := m.targets(clusters)
	if err != nil {
		return nil, err
	}
	if err := m.program.Begin(m.run.Context, targets); err != nil {
		if over := m.run.Check(); over != nil {
			return nil, over // it has been interrupted
		}
		return nil, run.Usage(m.placed(err))
	}
	m.learnKinds(clusters)
	return clusters, nil
}

// placed adds a possible cause to a program's startup error: placement closes the links to the other members.
func (m *Manager) placed(err error) error {
	for c, on := range m.among.Placed {
		if m.Number == 1 && len(c.Members()) > 1 {
			err = fmt.Errorf("%w\nuntil it has shown a view, only %s of %s accepts its connections, since the scenario places "+
				"it there; the others refuse them", err, on.Name(), c)
		}
	}
	return err
}

// endpoint returns where the manager reaches a member. A program gets dedicated addresses, where its traffic is recorded transparently.
func (m *Manager) endpoint(of *cluster.Member) (string, error) {
	if m.program == nil || m.program.Exec.Command == "" {
		return of.Endpoint(), nil
	}
	c := of.Cluster()
	if m.doors[c] == nil {
		servers, ok := cluster.Servers(c).(engine.Doors)
		if !ok {
			return "", run.Usage(fmt.Errorf("a program needs a real-time engine, such as embedded; this one is %s",
				m.run.Engine))
		}
		m.doors[c] = servers.Doors(m.Number)
	}
	return m.doors[c](of.Name())
}

// learnKinds turns off the view checks for a program that reports only what it owns or keeps.
func (m *Manager) learnKinds(clusters []*cluster.Cluster) {
	all := m.among
	shows := func(c *cluster.Cluster) bool { v, _ := m.program.View(c.Name()); return len(v.Facts) > 0 }
	if m.Number == 1 && all.NoFacts == "" && !all.Viewless.Load() && !slices.ContainsFunc(clusters, shows) {
		all.NoFacts, all.Kinds = "the program shows no facts, only what it owns or keeps", nil
		all.Run.Recorder.Kinds(nil)
	}
	viewed := slices.ContainsFunc(clusters, func(c *cluster.Cluster) bool { return all.NoView(c) == "" })
	m.program.NoFacts.Store(!viewed) // do not wait for facts after a restart
}

// endedByItself is on record, like a fault, when a program has ended by itself and is to be started again.
const endedByItself = "EndedByItself"

// mayStartAgain reports whether a program that exited may be restarted, and records how long its views may then be stale.
func (m *Manager) mayStartAgain(clusters []*cluster.Cluster, pause time.Duration) bool {
	if !m.program.Exec.Restart || !m.troubled(clusters) {
		return false
	}
	m.Recorder.Fault(record.Fault{
		Name: endedByItself, Text: fmt.Sprintf("%s(%d)", endedByItself, m.Number), Word: "gone", Scope: record.Scope{Manager: m.Number},
		Allowance: record.Allowance{Name: record.Promised, Recovery: pause + m.program.Exec.Ready},
	})()
	return true
}

// troubled reports whether a program had a reason to give up: within the last takeover time, it may have been recovering, or was itself the
// target of a fault.
func (m *Manager) troubled(clusters []*cluster.Cluster) bool {
	return run.Look(m.Recorder, func(r *record.Record) bool {
		lately := trouble.Span{From: r.End - r.Bounds().Takeover(), To: r.End + 1} // includes faults that begin now
		others, shared := *r, *r.Run                                               // earlier exits are no excuse
		shared.Faults = slices.DeleteFunc(slices.Clone(r.Faults), func(f record.Fault) bool { return f.Name == endedByItself })
		others.Run = &shared
		r = &others
		return slices.ContainsFunc(clusters, func(c *cluster.Cluster) bool {
			was := r.Trouble(c.Name())
			if m.program.NoFacts.Load() { // it has no view that could go stale during a fault
				return was.Wrong().Meet(lately)
			}
			return trouble.Union(was.Recovering(), was.Itself).Meet(lately)
		})
	})
}

// Process is a manager's process, as a target for faults. Each method returns a function that undoes it.
type Process struct {
	of      *Manager
	program *program.Program
}

// Process returns the process of the manager with this number. It fails for an in-process manager, which cannot be stopped separately.
func (all *All) Process(number int) (*Process, error) {
	running := all.Running()
	i := slices.IndexFunc(running, func(m *Manager) bool { return m.Number == number })
	switch {
	case i < 0:
		return nil, fmt.Errorf("there is no manager %d", number)
	case all.Exec == nil || all.Exec.Command == "":
		return nil, run.NotAskedError("this fault needs a program that Stormwatch started as a separate process")
	}
	p := running[i].program
	if engine := p.Running().Container(); engine != "" {
		return nil, run.NotAskedError(fmt.Sprintf("%s runs the program in a container, where it can be neither stopped nor killed from "+
			"here: run stormwatch in that container too, "+
			"see docs/any-program.md", engine))
	}
	return &Process{running[i], p}, nil
}

// Pause stops the whole process, as when its machine is suspended. A paused process can do no harm, so its reports count again only once it
// resumes.
func (p *Process) Pause(context.Context) (undo func(context.Context) error, err error) {
	clusters := p.of.lose()
	p.program.StandsStill(true)
	p.program.Running().Pause()
	return func(context.Context) error {
		p.program.Running().Resume()
		p.program.StandsStill(false)
		err := p.of.run.Pass(p.of.run.Bounds().Calm()) // its view is on its way
		p.of.regain(clusters)
		return err
	}, nil
}

// Kill kills the process and everything it started. undo restarts it and waits until it shows data. If it shows none this time, it has
// failed.
func (p *Process) Kill(context.Context) (undo func(context.Context) error, err error) {
	clusters := p.of.lose()
	p.program.Kill()
	return func(ctx context.Context) error {
		targets, err := p.of.targets(clusters)
		if err != nil {
			return err
		}
		if err := p.program.Begin(ctx, targets); err != nil {
			p.of.run.Fail(run.Expectation(run.Start, "", record.Failed, "killed, and started again: %v", err))
			return nil
		}
		p.of.regain(clusters)
		return nil
	}, nil
}

// HangDisk makes every sync of a file by the process hang.
func (p *Process) HangDisk(context.Context) (undo func(context.Context) error, err error) {
	disk := p.program.Running()
	return func(context.Context) error { return disk.HangDisk(false) }, disk.HangDisk(true)
}

// apiServer returns a controller's API server.
func (p *Process) apiServer() (*kube.Server, error) {
	if p.program.Server == nil {
		return nil, run.NotAskedError("only a Kubernetes controller has an API server: use --kubernetes if this is one")
	}
	return p.program.Server, nil
}

// HangAPIServer stops the controller's API server.
func (p *Process) HangAPIServer(context.Context) (undo func(context.Context) error, err error) {
	server, err := p.apiServer()
	if err != nil {
		return nil, err
	}
	p.program.StandsStill(true)
	server.Hang(true)
	return func(context.Context) error {
		server.Hang(false)
		p.program.StandsStill(false)
		return nil
	}, nil
}

// KillAPIServer kills the controller's API server. undo restarts it and waits until it serves.
func (p *Process) KillAPIServer(context.Context) (undo func(context.Context) error, err error) {
	server, err := p.apiServer()
	if err != nil {
		return nil, err
	}
	server.Kill()
	return server.Restart, nil
}

// APILink returns the link between a controller and its API server.
func APILink(p *Process) (*link.Link, error) {
	server, err := p.apiServer()
	if err != nil {
		return nil, err
	}
	return server.Link, nil
}

// lose stops recording the manager's clusters and returns them; regain resumes recording. A manager is not checked while its process is not
// running.
func (m *Manager) lose() (clusters []*cluster.Cluster) {
	clusters = slices.DeleteFunc(slices.Clone(m.among.Clusters), func(c *cluster.Cluster) bool { return !m.Has(c) })
	for _, c := range clusters {
		m.Recorder.Taken(c.Name())
		m.end(c)
	}
	return clusters
}

func (m *Manager) regain(clusters []*cluster.Cluster) {
	for _, c := range clusters {
		m.begin(c)
	}
}
