package harness_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/virtual"
)

// dyingEngine wraps an engine, and lets a test report to the harness that a member has died.
type dyingEngine struct {
	harness.Engine
	// If startCause is not nil, Start reports it as the cause of m1's death and blocks until its context ends.
	startCause error
	// died is the harness's callback Env.Died. A test calls it to report that a member has died.
	died func(member string, cause error)
}

func (e *dyingEngine) Start(ctx context.Context, spec harness.Spec, env harness.Env) (harness.Members, error) {
	e.died = env.Died
	if e.startCause == nil {
		return e.Engine.Start(ctx, spec, env)
	}
	e.died("m1", e.startCause)
	<-ctx.Done()
	return nil, ctx.Err()
}

// The manager is not to blame if an etcd member ends by itself, for example because the disk is full.
func TestRunNotJudgedIfMemberDies(t *testing.T) {
	e := &dyingEngine{Engine: virtual.New(t, 1)}
	var after atomic.Bool
	s := harness.Scenario{Name: "a-test", Clusters: threeMembers, Body: func(w *harness.World) {
		w.StartManager()
		e.died("m2", errors.New("input/output error"))
		e.died("m3", errors.New("the same"))
		w.Sleep(time.Hour)
		after.Store(true)
	}}
	r := harness.Execute(t.Context(), e, s, plain(), harness.Options{})
	require.Equal(t, "member alpha/m2 died: input/output error", requireNotJudged(t, r), "the first cause counts")
	require.False(t, r.Usage)
	require.False(t, after.Load(), "the scenario continued")
	require.Less(t, r.Virtual, time.Minute)
}

func TestMemberDeathEndsPendingRequests(t *testing.T) {
	e := &dyingEngine{Engine: virtual.New(t, 1)}
	s := harness.Scenario{Name: "a-test", Clusters: threeMembers, Body: func(w *harness.World) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		_ = w.Cluster("alpha").Do(ctx, func(context.Context, engine.Direct) error {
			e.died("m1", errors.New("input/output error"))
			return errors.New("the member is down")
		})
	}}
	r := harness.Execute(t.Context(), e, s, plain(), harness.Options{})
	require.Equal(t, "member alpha/m1 died: input/output error", requireNotJudged(t, r))
	require.Less(t, r.Virtual, time.Minute)
}

// When a member dies while the clusters start, the run ends at once and not after the timeout of the start.
func TestMemberDeathAbortsStartup(t *testing.T) {
	e := &dyingEngine{Engine: virtual.New(t, 1), startCause: errors.New("input/output error")}
	r := harness.Execute(t.Context(), e, harness.Scenario{Name: "a-test", Clusters: threeMembers, Body: startManager}, plain(),
		harness.Options{})
	require.Equal(t, "member alpha/m1 died: input/output error", requireNotJudged(t, r))
	require.Less(t, r.Virtual, time.Second)
}

// A failpoint that kills a member is an ordinary fault once the scenario has begun. Before the workload runs, the startup fails.
func TestRunNotJudgedIfFailpointKillsMemberWhileWorkloadStarts(t *testing.T) {
	e := &dyingEngine{Engine: virtual.New(t, 1)}
	workload := counters.Workload()
	programs := workload.Programs
	workload.Programs = func() []harness.Program {
		e.died("m1", point.ErrFailed)
		return programs()
	}
	c := plain()
	c.Workloads = []*harness.Workload{workload}

	r := harness.Execute(t.Context(), e, harness.Scenario{Name: "a-test", Clusters: threeMembers, Body: startManager}, c, harness.Options{})
	require.Equal(t, "member alpha/m1 died: "+point.ErrFailed.Error(), requireNotJudged(t, r))
}
