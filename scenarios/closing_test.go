package scenarios_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/flawed"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// sideTask is a function that runs beside a manager, once for each cluster. ctx ends when the cluster is removed.
type sideTask func(ctx context.Context, target harness.Target)

// sideManager wraps a manager, and starts a task for each cluster. When a cluster is removed, it waits for that cluster's task to end.
type sideManager struct {
	harness.Manager
	task sideTask
	stop map[string]func()
}

func withSideTask(task sideTask) harness.Candidate {
	c := flawed.Sound()
	c.New = func(setup harness.Setup) (harness.Manager, error) {
		m, err := flawed.Sound().New(setup)
		return &sideManager{Manager: m, task: task, stop: map[string]func(){}}, err
	}
	return c
}

func (m *sideManager) Apply(ctx context.Context, targets []harness.Target) error {
	m.setTasks(targets)
	return m.Manager.Apply(ctx, targets)
}

func (m *sideManager) Close() error {
	m.setTasks(nil)
	return m.Manager.Close()
}

func (m *sideManager) setTasks(targets []harness.Target) {
	var stopping sync.WaitGroup
	for name, stop := range m.stop {
		if !slices.ContainsFunc(targets, func(t harness.Target) bool { return t.Cluster == name }) {
			delete(m.stop, name)
			stopping.Go(stop)
		}
	}
	stopping.Wait()

	for _, target := range targets {
		if m.stop[target.Cluster] != nil {
			continue
		}
		ctx, cancel := context.WithCancel(context.Background())
		var running sync.WaitGroup
		running.Go(func() { m.task(ctx, target) })
		m.stop[target.Cluster] = func() {
			cancel()
			running.Wait()
		}
	}
}

// callsClosedClient returns a task that closes an etcd client, and then keeps calling the closed client for length. The task waits for
// pause before each call.
func callsClosedClient(t *testing.T, pause, length time.Duration) sideTask {
	return func(ctx context.Context, target harness.Target) {
		client, err := clientv3.New(target.Config())
		require.NoError(t, err)
		_, _ = client.Get(ctx, "/owner")
		_ = client.Close()

		for end := time.Now().Add(length); time.Until(end) >= pause; {
			select {
			case <-time.After(pause):
				_, _ = client.Get(ctx, "/owner")
			case <-ctx.Done():
				return
			}
		}
	}
}

func TestCallsOnClosedClientMustStop(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	s := harness.Scenario{Name: "calm", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: func(w *harness.World) {
		w.StartManager()
		w.Sleep(time.Minute)
	}}
	for _, test := range []struct {
		name          string
		pause, length time.Duration
		fails         bool
	}{
		{"passes if the calls stop 2 s after the close", time.Second, 2 * time.Second, false},
		{"passes if the calls stop at the limit of 2 minutes", time.Millisecond, 2 * time.Minute, false},
		{"fails if a call comes every 5 s and the calls never stop", 5 * time.Second, time.Hour, true},
		{"fails if a call comes only every 55 s but the calls never stop", 55 * time.Second, time.Hour, true},
	} {
		r := execute(t, s, withSideTask(callsClosedClient(t, test.pause, test.length)))
		if !test.fails {
			require.Equal(t, record.Passed, r.Outcome, "%s: %s", test.name, r)
			require.NotContains(t, r.String(), "closed client", test.name)
			continue
		}

		require.Equal(t, []string{"leaks"}, r.FailedChecks(), "%s: %s", test.name, r)
		require.Equal(t, "closed-client", r.Failed()[0].Diagnosis)
		require.Regexp(t, `^closing_test\.go:\d+ called a client of alpha 2m\S+ after it was closed\.`, r.Failed()[0].Symptom)
	}
}

func TestShortRunNotesCallsOnClosedClient(t *testing.T) {
	if testutil.Delegated(t) {
		return
	}

	s := harness.Scenario{Name: "short", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: func(w *harness.World) {
		w.StartManager()
		w.Sleep(10 * time.Second)
		w.CloseManager()
	}}
	r := execute(t, s, withSideTask(callsClosedClient(t, time.Second, time.Hour)))
	require.Equal(t, record.Passed, r.Outcome, r.String())
	require.Contains(t, r.String(), "whether it stops calling a closed client")
}

func TestCloseMustEndPausesBetweenFirstAttempts(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	sleepsAfterFailure := func(ctx context.Context, target harness.Target) {
		client, err := clientv3.New(target.Config())
		require.NoError(t, err)
		defer client.Close()

		attempt, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if _, err := client.Get(attempt, "/owner"); err != nil {
			time.Sleep(20 * time.Second)
		}
	}
	r := execute(t, scenarioByName(t, "close-while-everything-hangs"), withSideTask(sleepsAfterFailure))
	require.Equal(t, []string{"leaks"}, r.FailedChecks(), r.String())
	require.Contains(t, r.Failed()[0].Evidence, "Close")
}

func TestRemovalMustEndFirstAttempts(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	awaitsFirstAnswer := func(_ context.Context, target harness.Target) {
		client, err := clientv3.New(target.Config())
		require.NoError(t, err)
		defer client.Close()
		_, _ = client.Get(context.Background(), "/owner")
	}
	r := execute(t, scenarioByName(t, "close-while-everything-hangs"), withSideTask(awaitsFirstAnswer))
	require.Equal(t, record.Failed, r.Outcome, r.String())
	require.Contains(t, r.Failed()[0].Evidence, "Apply")
}
