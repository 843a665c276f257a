package cluster_test

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/virtual"
)

// An update may be committed and shown just before a fault begins, while its writer gets the response just after that. The update does not
// show that the view has recovered from the fault.
func TestInFlightUpdateDoesNotProveRecovery(t *testing.T) {
	w := counters.Workload()
	w.Programs = func() []harness.Program { return []harness.Program{{Name: "slow", Run: countWithSlowAnswers}} }
	c := counters.Watching()
	c.Workloads = []*harness.Workload{w}
	s := harness.Scenario{Name: "a-test", Clusters: []harness.Spec{{Name: "alpha", Members: 3}}, Body: func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager(harness.WatchOn(alpha.Leader()))
		// A response was recorded at most one Observe ago. The next update is committed one load interval later, and its response follows
		// after a heartbeat. So at this time an update has been committed whose response is still on its way.
		w.Sleep(w.Timing().Load - w.Timing().Heartbeat)
		w.Inject(fault.WithholdEvents(alpha.Leader())).RequireRecovery(alpha)
	}}
	r := harness.Execute(t.Context(), virtual.New(t, 1), s, c, harness.Options{Seed: 1})
	require.Equal(t, []string{"freshness"}, r.FailedOracles(), r.String())
	require.Contains(t, r.Failed()[0].Evidence, "WithholdEvents(alpha/m")
	require.Less(t, r.Recovery, time.Duration(0))
}

// countWithSlowAnswers counts up; each response arrives a heartbeat late.
func countWithSlowAnswers(ctx context.Context, l *harness.Ledger) error {
	const answer = 100 * time.Millisecond
	pace := l.Pace()
	defer pace.End()
	for n := 1; pace.Next(ctx); n++ {
		if err := cluster.WriteSlowly(ctx, l, harness.Subject{Kind: "counter", Name: "one"}, strconv.Itoa(n), answer,
			counters.Prefix+"one"); err != nil {
			return err
		}
	}
	return ctx.Err()
}
