package managers

import (
	"cmp"
	"context"
	"errors"

	"github.com/stormwatch/stormwatch/harness/engine"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// setupKeysHint follows the advice to add keys, for a user who has made them with a setup command.
const setupKeysHint = "The keys of --setup get updates only if --keys names them too"

// RunSetup runs the setup command of a program, if it has one. The clusters run, and no manager has started. A failure is a usage error.
func (g *Group) RunSetup() error {
	if g.Kind.Exec.Setup == "" {
		return nil
	}

	var control []cluster.Target
	for _, c := range g.programClusters() {
		if _, ok := cluster.Servers(c).(engine.Doors); !ok {
			return g.engineError()
		}

		target, err := g.controlTarget(c, 1)
		if err != nil {
			return err
		}
		control = append(control, target)
	}

	ctx, stop := g.Run.UntilOver(g.Run.Context)
	defer stop()

	g.prepared = g.programOf(1)
	var protectErr error
	err := g.prepared.RunSetup(ctx, control, func() { protectErr = g.protectSetup(ctx) })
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
func (g *Group) protectSetup(ctx context.Context) error {
	written := map[string]string{}
	for _, c := range g.programClusters() {
		if err := cluster.ProtectSetup(ctx, c, written); err != nil {
			return err
		}
	}
	if g.Kind.Exec.Kubernetes { // its values are the API server's objects, whose names a failure must show
		return nil
	}

	secrets := redact.SecretsIn(written)
	g.values = g.values.Union(secrets)
	g.prepared.Values = g.values
	g.Run.Logs.Hide(secrets)
	return nil
}
