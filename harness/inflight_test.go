package harness_test

import (
	"context"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
)

// An update may be committed and reach the view just before a fault begins, while its writer gets etcd's response only after the fault has
// begun. Such an update must not count as proof that the view has recovered from the fault.
func TestInFlightUpdateDoesNotProveRecovery(t *testing.T) {
	e := &slowWriter{Engine: virtual.New(t, 1)}
	w := counters.Workload()
	w.Programs = func() []harness.Program { return []harness.Program{{Name: "slow", Run: e.count}} }
	c := counters.Watching()
	c.Workloads = []*harness.Workload{w}
	s := harness.Scenario{Name: "a-test", Clusters: []harness.Spec{{Name: "alpha", Members: 3}}, Body: func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager(harness.WatchOn(alpha.Leader()))
		for before := e.commits.Load(); e.commits.Load() == before; {
			w.Sleep(w.Timing().Heartbeat / 4)
		}
		w.Inject(fault.WithholdEvents(alpha.Leader())).RequireRecovery(alpha)
	}}
	r := harness.Execute(t.Context(), e, s, c, harness.Options{Seed: 1})
	require.Equal(t, []string{"freshness"}, r.FailedChecks(), r.String())
	require.Contains(t, r.Failed()[0].Evidence, "WithholdEvents(alpha/m")
	require.Less(t, r.Recovery, time.Duration(0))

	began := r.Record.Faults[0].From
	isInFlight := func(c record.Commit) bool { return c.Begun <= began && began < c.At }
	require.True(t, slices.ContainsFunc(r.Record.Commits, isInFlight), "no update was in flight at %v", began)
}

// slowWriter wraps the virtual engine and remembers the cluster's members and the recorder. Its method count needs them to write to etcd
// and to record each commit late.
type slowWriter struct {
	*virtual.Engine
	members  harness.Members
	recorder *recorder.Recorder
	commits  atomic.Int64
}

func (e *slowWriter) Start(ctx context.Context, spec harness.Spec, env harness.Env) (members harness.Members, err error) {
	e.recorder = env.Recorder
	e.members, err = e.Engine.Start(ctx, spec, env)
	return e.members, err
}

// count is a workload program that keeps increasing a counter. It records each commit one heartbeat interval late, as if etcd's response
// had been delayed.
func (e *slowWriter) count(ctx context.Context, l *harness.Ledger) error {
	direct, err := e.members.Direct("m1")
	if err != nil {
		return err
	}

	one := harness.Subject{Kind: "counter", Name: "one"}
	pace := l.Pace()
	defer pace.End()
	for n := 1; pace.Next(ctx); n++ {
		c := record.Commit{Begun: l.Elapsed(), Cluster: "alpha", Subject: one, Value: strconv.Itoa(n)}
		response, err := direct.Put(ctx, counters.Prefix+"one", c.Value)
		if err != nil {
			return err
		}

		e.commits.Add(1)
		time.Sleep(e.Timing().Heartbeat)
		c.Revision = response.Header.Revision
		e.recorder.Commit(c)
	}
	return ctx.Err()
}
