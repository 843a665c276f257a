package managers

import (
	"context"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/subprocess"
	"github.com/stormwatch/stormwatch/harness/internal/model/requirement"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

// Reconciler holds the end-of-run steps for the replicas of a Kubernetes controller, which share a backlog of objects. A run calls its
// methods in this order, and may leave some out.
type Reconciler interface {
	// EndFaults returns the writes and objects that the faults have hit. The arguments are copied into the result.
	EndFaults(inScenario, hasCheck bool) *requirement.Hits
	// Drain stops new work from arriving, calls wait while the replicas finish their backlog, and then records the state of their objects.
	Drain(wait func())
	// ExtendCheck keeps repeating a failed user's check for as long as the replicas may still retry, or have a backlog.
	ExtendCheck(subprocess.CheckResult, AwaitCheckFunc) (subprocess.CheckResult, runstate.SkipError)
	// ProvokeStuck makes the replicas reconcile their stuck objects again. That may repair the objects, so it comes after the user's check.
	ProvokeStuck()
	// EndScenario stops recording the replicas' writes.
	EndScenario()
}

// AwaitCheckFunc repeats the user's check until it passes, or until a deadline. If the check does not apply to the run, skip is the reason.
type AwaitCheckFunc func(deadline time.Duration) (last subprocess.CheckResult, skip runstate.SkipError)

// Reconciler returns the end-of-run steps for a Kubernetes controller. It returns nil for other managers, and before the first has started.
func (g *Group) Reconciler() Reconciler {
	if len(g.list) == 0 {
		return nil
	}
	return g.list[0].client.Reconciler()
}

// ClientOf returns the client whose process this is.
func ClientOf(p *Process) Client { return p.client.Client() }

// ErrNoAPIServer is the error of a fault that needs a controller.
const ErrNoAPIServer = runstate.SkipError("only a Kubernetes controller has an API server: use --kubernetes if this is one")

// HangAPIServer freezes the controller's API server. undo resumes it.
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
