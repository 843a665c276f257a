package program

import (
	"cmp"
	"context"
	"errors"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// setupKeysHint is appended to the advice about missing keys if the user has a setup command.
const setupKeysHint = "The keys of --setup get updates only if --keys names them too"

// RunSetup runs the program's setup command, if it has one. It is called after the clusters have started, and before any manager starts. If
// the command fails, that is a usage error.
func RunSetup(g *managers.Group) error {
	if g.Kind.Exec.Setup == "" {
		return nil
	}

	var control []cluster.Target
	for _, c := range programClusters(g) {
		if _, ok := cluster.Servers(c).(engine.Doors); !ok {
			return g.RealTimeError()
		}

		target, err := g.ControlTarget(c, 1)
		if err != nil {
			return err
		}
		control = append(control, target)
	}

	ctx, stop := g.Run.UntilOver(g.Run.Context)
	defer stop()

	var protectErr error
	err := programOf(g, 1).RunSetup(ctx, control, func() { protectErr = protectSetup(ctx, g) })
	if _, skipped := errors.AsType[runstate.SkipError](err); skipped {
		return err
	}
	if err != nil {
		return cmp.Or(g.Run.Check(), runstate.Usage(err)) // an interrupted run is not the user's mistake
	}
	g.Run.Note("the setup command has succeeded")
	return protectErr
}

// protectSetup keeps faults away from the keys that the setup command wrote, and hides the secrets in their values from all output.
func protectSetup(ctx context.Context, g *managers.Group) error {
	written := map[string]string{}
	for _, c := range programClusters(g) {
		if err := cluster.ProtectSetup(ctx, c, written); err != nil {
			return err
		}
	}
	// A controller's setup writes Kubernetes objects. Their values are not hidden, because failure messages must show the objects' names.
	if g.Kind.Exec.Kubernetes {
		return nil
	}

	secrets := redact.SecretsIn(written)
	g.FirstProgram.Values = g.FirstProgram.Values.Union(secrets)
	g.Run.Logs.Hide(secrets)
	return nil
}
