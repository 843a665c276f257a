package managers

import (
	"context"

	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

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
