package harness_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/client/wire"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// starvingEngine can leave the requests of control clients unanswered, as an overloaded machine does.
type starvingEngine struct {
	embedded.Engine
	starving atomic.Bool
}

func (e *starvingEngine) Start(ctx context.Context, spec engine.Spec, env engine.Env) (engine.Members, error) {
	env.Interceptor = func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		if e.starving.Load() && wire.Caller(ctx) < 0 {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return handle(ctx, request)
	}
	return e.Engine.Start(ctx, spec, env)
}

func TestStarvedControlClientIsAStall(t *testing.T) {
	testutil.Nightly(t)
	t.Parallel()

	e := &starvingEngine{}
	s := harness.Scenario{Name: "a-test", Clusters: threeMembers, Body: func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager(harness.WatchOn(alpha.Member("m2")))
		w.Sleep(w.Bounds().SteadyStateLimit())

		e.starving.Store(true)
		w.Inject(fault.Blackhole(alpha.Member("m2"))).RequireRecovery(alpha)
		e.starving.Store(false)
	}}
	c := harness.NewClient("stays", watching("/shop/", time.Hour), harness.Keys(shopKeys))
	timing := bound.Compressed()

	r := harness.Execute(t.Context(), e, s, c, harness.Options{Timing: &timing})
	require.Equal(t, record.NotJudged, r.Outcome, r)
	require.NotNil(t, r.Stalled)
	require.Contains(t, r.Cause, "the control client got no answer")
}
