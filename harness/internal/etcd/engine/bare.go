package engine

import (
	"context"

	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
)

// NewEnv returns the Env for a cluster that a test starts without a scenario. The caller must close its Board.
func NewEnv(t bound.Timing, dir string) Env {
	return Env{Timing: t, Board: point.NewBoard(t.Heartbeat, nil), Recorder: recorder.New(t), Dir: dir, Log: zap.NewNop()}
}

// Enable gives terms to the failpoint of a member, and blocks until they have taken effect.
func (e Env) Enable(ctx context.Context, running Members, cluster, member, name, terms string) (heal func(), err error) {
	thrown, err := e.Board.Throw(e.Board.Path(cluster, member, point.Name(name)), terms)
	if err != nil {
		return nil, err
	}
	return thrown.Heal, running.AwaitActive(ctx, member, point.Name(name))
}
