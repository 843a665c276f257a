package programs

import (
	"cmp"
	"context"
	"errors"

	"github.com/stormwatch/stormwatch/harness/engine"
	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// setupKeysHint follows the advice to add keys, for a user who has made them with a setup command.
const setupKeysHint = "The keys of --setup get updates only if --keys names them too"

// RunSetup runs the setup command of a program, if it has one. The clusters run, and no manager has started. A failure is a usage error.
func RunSetup(g *managers.Group) error {
	if g.Kind.Exec.Setup == "" {
		return nil
	}

	var control []cluster.Target
	for _, c := range programClusters(g) {
		if _, ok := cluster.Servers(c).(engine.Doors); !ok {
			return engineError(g)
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
	if _, skipped := errors.AsType[run.SkipError](err); skipped {
		return err
	}
	if err != nil {
		return cmp.Or(g.Run.Check(), run.Usage(err)) // it may have been interrupted
	}
	g.Run.Note("the setup command has succeeded")
	return protectErr
}

// protectSetup keeps faults from what the setup command has written, and its values out of all output.
func protectSetup(ctx context.Context, g *managers.Group) error {
	written := map[string]string{}
	for _, c := range programClusters(g) {
		if err := cluster.ProtectSetup(ctx, c, written); err != nil {
			return err
		}
	}
	if g.Kind.Exec.Kubernetes { // its values are the API server's objects, whose names a failure must show
		return nil
	}

	secrets := redact.SecretsIn(written)
	g.FirstProgram.Values = g.FirstProgram.Values.Union(secrets)
	g.Run.Logs.Hide(secrets)
	return nil
}
