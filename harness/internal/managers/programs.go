package managers

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/engine"
	"github.com/stormwatch/stormwatch/harness/internal/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/command"
	"github.com/stormwatch/stormwatch/harness/internal/observe"
	"github.com/stormwatch/stormwatch/harness/internal/program"
	"github.com/stormwatch/stormwatch/harness/internal/run"
	"github.com/stormwatch/stormwatch/harness/internal/trouble"
	"github.com/stormwatch/stormwatch/harness/record"
)

// programClient is a separate process. The harness starts it if it has a command.
type programClient struct {
	*Manager
	program        *program.Program
	clusters       []*cluster.Cluster // those that it can be told about
	proxyEndpoints map[*cluster.Cluster]func(member string) (url string, err error)
}

func newProgramClient(m *Manager) *programClient {
	all, e := m.among, m.among.Kind.Exec
	p := &programClient{Manager: m, proxyEndpoints: map[*cluster.Cluster]func(string) (string, error){}}
	p.clusters = slices.DeleteFunc(slices.Clone(all.Clusters), func(c *cluster.Cluster) bool {
		return e.Fixed() && !slices.Contains(e.Clusters(), c.Name())
	})
	all.valuesOnce.Do(func() { all.values = command.SecretsIn(all.Workload.Keys) })
	p.program = &program.Program{
		Exec: e, Run: m.run, Number: m.Number, Workload: all.Workload, Log: m.log, Recorder: m.Recorder, History: &all.history,
		Values: all.values, Died: p.died, ProbeView: all.Sources().View == Probe,
	}
	sources := all.Sources()
	if all.Kind.OnWire && all.Kind.Supervised && sources.View != Probe && (m.Number == 1 || sources.Keys == Traffic) {
		p.program.Unjudged = func() string { why, flag := m.unjudged(p.clusters); return why + ". " + flag }
		p.program.ReadyWithoutView = func(started time.Duration, last bool) bool { return m.readyWithoutView(p.clusters, started, last) }
	}
	p.program.NoFacts.Store(sources.View == None) // the first manager may have shown that there are none
	return p
}

func (p *programClient) abilities() Abilities {
	of, claims := p.program, p.program.Claims
	if p.among.Sources().Claims == Work {
		claims = p.workClaims
	}
	return Abilities{
		Manager: observe.Manager{View: of.View, Claims: claims}, Apply: of.Apply, Close: of.Close, OwnKeys: of.OwnKeys,
		Leases: of.Leases, Spoke: of.Spoke, Outlives: true,
	}
}

// start blocks until the program has shown data from each of its clusters. The run counts from then on. If the program shows none, that is
// a usage error.
func (p *programClient) start() ([]*cluster.Cluster, error) {
	targets, err := p.targets(p.clusters)
	if err != nil {
		return nil, err
	}
	started := p.run.Elapsed()
	if err := p.program.Begin(p.run.Context, targets); err != nil {
		if over := p.run.Check(); over != nil {
			return nil, over // it has been interrupted
		}
		return nil, run.Usage(p.explainStart(err))
	}
	if p.Number == 1 && p.among.Sources().Claims == Work {
		if err := p.awaitFirstWork(started); err != nil {
			return nil, err
		}
	}
	shows := func(c *cluster.Cluster) bool { v, _ := p.program.View(c.Name()); return len(v.Facts) > 0 }
	if p.Number == 1 && !slices.ContainsFunc(p.clusters, shows) {
		p.among.dropView()
	}
	viewed := slices.ContainsFunc(p.clusters, func(c *cluster.Cluster) bool { return p.among.NoView(c) == "" })
	p.program.NoFacts.Store(!viewed) // do not wait for facts after a restart
	return p.clusters, p.firstApply(p.clusters)
}

// firstMember keeps the order fixed: a program may key its state by its arguments, and must find it after a restart. The member that it is
// placed on comes first, since some programs cannot start without their first endpoint.
func (p *programClient) firstMember(c *cluster.Cluster) int { return p.among.placed(c) }

// endpoint gives a program that the harness starts dedicated addresses, where its traffic is recorded transparently.
func (p *programClient) endpoint(of *cluster.Member) (string, error) {
	if !p.among.Kind.Supervised {
		return of.Endpoint(), nil
	}
	c := of.Cluster()
	if p.proxyEndpoints[c] == nil {
		servers, ok := cluster.Servers(c).(engine.Doors)
		if !ok {
			return "", run.Usage(fmt.Errorf("a program needs a real-time engine, such as embedded; this one is %s", p.run.Engine))
		}
		p.proxyEndpoints[c] = servers.Doors(p.Number)
	}
	return p.proxyEndpoints[c](of.Name())
}

func (p *programClient) control(ctx context.Context, c *cluster.Cluster) { p.controlEtcd(ctx, c) }

func (p *programClient) process() (*Process, error) {
	if !p.among.Kind.Supervised {
		return nil, errNoProcess
	}
	if engine := p.program.Running().Container(); engine != "" {
		return nil, run.NotAskedError(fmt.Sprintf("%s runs the program in a container, where it can be neither stopped nor killed from "+
			"here: run stormwatch in that container too, see docs/any-program.md", engine))
	}
	return &Process{p.Manager, p.program}, nil
}

// died records that the program has exited by itself, and reports whether to restart it. See [program.Program.Died].
func (p *programClient) died(how func() string, pause time.Duration) (again bool) {
	if p.mayStartAgain(pause) {
		p.run.Note("program %d ended by itself, and is restarted after %v", p.Number, pause)
		return true
	}
	p.lose() // immediately, since its last view is aging
	why, ended := "", how()
	switch {
	case p.program.LetGo() && p.program.Running().Succeeded():
		p.Recorder.Check(run.Expectation(run.NoCrash, "", record.NotAsked,
			"program %d released everything it owned, and exited with status 0: its job may be done", p.Number))
		return false
	case p.program.Exec.Restart:
		why = "no fault explains it: "
	case p.troubled():
		ended += "\nif a supervisor restarts it in production, add --restart"
	}
	p.run.Fail(run.Expectation(run.NoCrash, "", record.Failed, "the program ended by itself: %s%s", why, ended))
	return false
}

// endedByItself is on record, like a fault, when a program has ended by itself and is to be started again.
const endedByItself = "EndedByItself"

// mayStartAgain reports whether a program that exited may be restarted, and records how long its views may then be stale.
func (p *programClient) mayStartAgain(pause time.Duration) bool {
	if !p.program.Exec.Restart || !p.troubled() {
		return false
	}
	p.Recorder.Fault(record.Fault{
		Name: endedByItself, Text: fmt.Sprintf("%s(%d)", endedByItself, p.Number), Word: "gone", Scope: record.Scope{Manager: p.Number},
		Allowance: record.Allowance{Name: record.Promised, Recovery: pause + p.program.Exec.Ready},
	})()
	return true
}

// troubled reports whether a program had a reason to give up: within the last takeover time, it may have been recovering, or was itself the
// target of a fault.
func (p *programClient) troubled() bool {
	return run.Look(p.Recorder, func(r *record.Record) bool {
		lately := trouble.Span{From: r.End - r.Bounds().Takeover(), To: r.End + 1} // includes faults that begin now
		others, shared := *r, *r.Run                                               // earlier exits are no excuse
		shared.Faults = slices.DeleteFunc(slices.Clone(r.Faults), func(f record.Fault) bool { return f.Name == endedByItself })
		others.Run = &shared
		r = &others
		return slices.ContainsFunc(p.clusters, func(c *cluster.Cluster) bool {
			was := r.Trouble(c.Name())
			if p.program.NoFacts.Load() { // it has no view that could go stale during a fault
				return was.Wrong().Meet(lately)
			}
			return trouble.Union(was.Recovering(), was.Itself).Meet(lately)
		})
	})
}
