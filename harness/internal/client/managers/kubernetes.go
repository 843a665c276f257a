package managers

import (
	"context"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/extensions/programs/program"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/internal/model/scenario"
)

// Reconciler stands for managers that share a backlog of objects. A run calls its methods in this order, and may leave some out.
type Reconciler interface {
	// EndFaults returns what the faults have hit. The arguments are fields of its result.
	EndFaults(inScenario, hasCheck bool) *scenario.Hits
	// Drain ends their work, calls wait while they do the rest, and records their objects.
	Drain(wait func())
	// ExtendCheck goes on with a check that has failed, for as long as they may still retry, or have a backlog.
	ExtendCheck(program.CheckResult, AwaitCheckFunc) (program.CheckResult, run.SkipError)
	// ProvokeStuck makes them look at their stuck objects again. That may repair those, so it comes after the user's check.
	ProvokeStuck()
	// EndScenario stops recording their writes.
	EndScenario()
}

// AwaitCheckFunc repeats the user's check until a deadline. skip says why the check does not apply; empty if it does.
type AwaitCheckFunc func(deadline time.Duration) (last program.CheckResult, skip run.SkipError)

// Reconciler returns that of the managers; nil if they have none, or none has started.
func (g *Group) Reconciler() Reconciler {
	if len(g.list) == 0 {
		return nil
	}
	return g.list[0].client.Reconciler()
}

// ClientOf returns the client whose process this is.
func ClientOf(p *Process) Client { return p.client.Client() }

// ErrNoAPIServer is the error of a fault that needs a controller.
const ErrNoAPIServer = run.SkipError("only a Kubernetes controller has an API server: use --kubernetes if this is one")

// HangAPIServer stops the controller's API server.
func (p *Process) HangAPIServer(context.Context) (undo func(context.Context) error, err error) {
	server := p.client.Program.Server
	if server == nil {
		return nil, ErrNoAPIServer
	}
	p.client.Program.SetPaused(true)
	server.Hang(true)
	return func(context.Context) error {
		server.Hang(false)
		p.client.Program.SetPaused(false)
		return nil
	}, nil
}

// KillAPIServer kills the controller's API server. undo restarts it and waits until it serves.
func (p *Process) KillAPIServer(context.Context) (undo func(context.Context) error, err error) {
	server := p.client.Program.Server
	if server == nil {
		return nil, ErrNoAPIServer
	}
	server.Kill()
	return server.Restart, nil
}
