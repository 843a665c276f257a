package subprocess

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/apiserver"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/internal/proc"
	"github.com/stormwatch/stormwatch/internal/text"
)

// SetupTimeout is how long Exec.Setup may take, unless Exec.Ready is longer.
const SetupTimeout = 2 * time.Minute

// RunSetup runs Exec.Setup against the control targets, and blocks until all of its processes are gone. It must be called before Launch,
// which rewrites the files with the program's own endpoints. The error quotes the command's output. RunSetup calls ended before it uses
// that output, so that ended can add secrets to p.Values.
func (p *Program) RunSetup(ctx context.Context, control []cluster.Target, ended func()) error {
	if why := p.Exec.unreachableReason(p.Exec.Setup, control); why != "" {
		return runstate.SkipError("the setup command cannot be run: " + why)
	}

	p.secrets = p.Secrets()
	if p.Exec.Kubernetes {
		server, err := p.startSetupServer(ctx, control)
		if err != nil {
			return err
		}
		defer server.End()
		p.useKubeconfig(server.WorkKubeconfig)
	}

	e, err := p.prepare(control)
	if err != nil {
		return err
	}

	runner, err := proc.NewRunner(e.Setup, e.Dir, slices.Concat(p.env, unbuffered, e.variables()), hostsOf(control)...)
	if err != nil {
		return err
	}
	defer runner.Close()

	timeout := max(SetupTimeout, e.Ready)
	result, err := runner.Run(ctx, timeout)
	if err != nil {
		return fmt.Errorf("run the setup command: %w", err)
	}

	ended()
	p.secrets = p.Secrets()
	output := p.logSetup(result)
	switch {
	case result.TimedOut:
		return fmt.Errorf("the setup command did not exit within %v; %s\nIf it needs longer, raise --ready-within", timeout, output)
	case result.Status != 0:
		return fmt.Errorf("the setup command failed: %s; %s", result.Failure, output)
	}
	return nil
}

// hostsOf returns the distinct hosts of the targets' endpoints. They need not be loopback addresses, because a control target uses the
// members' real addresses, which the user may have chosen.
func hostsOf(targets []cluster.Target) (hosts []string) {
	for _, target := range targets {
		for _, endpoint := range target.Endpoints {
			parsed, err := url.Parse(endpoint)
			if err == nil && !slices.Contains(hosts, parsed.Hostname()) {
				hosts = append(hosts, parsed.Hostname())
			}
		}
	}
	return hosts
}

// startSetupServer starts a temporary API server for a controller's setup command. The replicas' own API servers do not exist yet.
func (p *Program) startSetupServer(ctx context.Context, control []cluster.Target) (*apiserver.Server, error) {
	settings, err := p.apiServerSettings("setup", control)
	if err != nil {
		return nil, err
	}

	return apiserver.Start(ctx, settings)
}

// logSetup adds the output of the setup command to the run's logs, and describes it without secrets.
func (p *Program) logSetup(r proc.Result) string {
	keep := p.Run.Logs.Lines("setup")

	var log proc.Log
	for _, stream := range [][]byte{r.Output, r.Log} {
		for line := range strings.Lines(string(stream)) {
			line = strings.TrimRight(line, "\r\n")
			log.Add(text.WithoutEscapes(line))
			if keep != nil {
				keep(line)
			}
		}
	}

	lines := log.Lines()
	if len(lines) == 0 {
		return "it has printed nothing"
	}
	for i, line := range lines {
		lines[i] = p.printable(line)
	}
	return "it has printed:\n" + strings.Join(lines, "\n")
}
