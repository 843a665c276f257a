package harness_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// A task is something that a service does beside its watch.
type task func(context.Context, *clientv3.Client)

func serviceWith(tasks ...task) harness.Candidate {
	return settingsCandidate(func(ctx context.Context, client *clientv3.Client) error {
		var running sync.WaitGroup
		defer running.Wait()
		for _, do := range tasks {
			running.Go(func() { do(ctx, client) })
		}
		return watchSettingsKey(ctx, client)
	}, harness.RecommendedSettings)
}

func sleepFor(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// loadUsers reads n keys one by one.
func loadUsers(n int, pause time.Duration) task {
	return func(ctx context.Context, client *clientv3.Client) {
		for i := 0; i < n && sleepFor(ctx, pause); i++ {
			_, _ = client.Get(ctx, fmt.Sprint("/users/", i), clientv3.WithCountOnly())
		}
	}
}

func repeatEvery(period time.Duration, do task) task {
	return func(ctx context.Context, client *clientv3.Client) {
		for sleepFor(ctx, period) {
			do(ctx, client)
		}
	}
}

// heartbeat writes a key each second. After an error it waits for retry, and once a write succeeds again it calls onRecovery.
func heartbeat(retry time.Duration, onRecovery task) task {
	return func(ctx context.Context, client *clientv3.Client) {
		for wait := time.Second; sleepFor(ctx, wait); {
			_, err := client.Put(ctx, "/status/me", "up")
			switch {
			case err != nil:
				wait = retry
			case wait == retry:
				wait = time.Second
				onRecovery(ctx, client)
			}
		}
	}
}

func putWithMissingLease(ctx context.Context, client *clientv3.Client) {
	_, _ = client.Put(ctx, "/status/me", "up", clientv3.WithLease(7))
}

func renewMissingLease(ctx context.Context, client *clientv3.Client) {
	_, _ = client.KeepAliveOnce(ctx, 7)
}

// refusedWrites returns a scenario in which etcd refuses all writes for 10 s, after it has been healthy for the time calm.
func refusedWrites(calm time.Duration) harness.Scenario {
	return harness.Scenario{Name: "refused-writes", Clusters: oneMember, Body: func(w *harness.World) {
		w.StartManager()
		w.Sleep(calm)
		alarm := w.Inject(fault.Alarm(w.Cluster("alpha")))
		w.Sleep(10 * time.Second)
		alarm.Heal()
		w.Sleep(25 * time.Second)
	}}
}

func TestClientCannotSetItsOwnFloodLimit(t *testing.T) {
	testutil.SkipIfShort(t)
	const ms = time.Millisecond
	nothing := loadUsers(0, 0)
	load := loadUsers(400, 0)
	storm := heartbeat(5*ms, nothing)

	for name, c := range map[string]struct {
		calm    time.Duration
		tasks   []task
		isFlood bool
	}{
		"a retry storm":                       {0, []task{storm}, true},
		"a retry storm after a busy start":    {0, []task{load, storm}, true},
		"a retry storm after a huge start":    {0, []task{loadUsers(1500, 0), storm}, true},
		"a retry storm after a slow start":    {15 * time.Second, []task{loadUsers(400, 20*ms), heartbeat(6*ms, nothing)}, true},
		"refused writes from the start":       {15 * time.Second, []task{repeatEvery(25*ms, putWithMissingLease)}, true},
		"refused renewals from the start":     {15 * time.Second, []task{repeatEvery(25*ms, renewMissingLease)}, true},
		"a busy start":                        {0, []task{load}, false},
		"a start that outlasts the fault":     {0, []task{loadUsers(800, 25*ms)}, false},
		"a reload after the fault":            {0, []task{load, heartbeat(500*ms, load)}, false},
		"three reloads after one fault":       {0, []task{load, heartbeat(500*ms, loadUsers(1200, 0))}, true},
		"a steady rate":                       {0, []task{repeatEvery(25*ms, loadUsers(1, 0))}, false},
		"a reread that only comes much later": {0, []task{repeatEvery(30*time.Second, load)}, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := harness.Execute(t.Context(), virtual.New(t, 1), refusedWrites(c.calm), serviceWith(c.tasks...), harness.Options{Seed: 1})
			if !c.isFlood {
				require.Equal(t, record.Passed, r.Outcome, r.String())
				return
			}
			requireFailure(t, r, rule.Gentleness)
			require.Equal(t, rule.TooManyRequests, r.Failed()[0].Rule)
		})
	}
}

func TestOnlyASuspectGetsARunWithoutFaults(t *testing.T) {
	testutil.SkipIfShort(t)
	starts := 0
	countStart := func(context.Context, *clientv3.Client) { starts++ }
	busy := repeatEvery(25*time.Millisecond, loadUsers(1, 0))
	execute := func(o harness.Options, tasks ...task) *harness.Result {
		starts = 0
		return harness.Execute(t.Context(), virtual.New(t, 1), refusedWrites(0), serviceWith(append(tasks, countStart)...), o)
	}

	require.Equal(t, record.Passed, execute(harness.Options{Seed: 1}).Outcome)
	require.Equal(t, 1, starts)
	require.Equal(t, record.Passed, execute(harness.Options{Seed: 1}, busy).Outcome)
	require.Equal(t, 2, starts)

	inLab := execute(harness.Options{Seed: 1, OnWorkloadChange: func(string) {}}, busy)
	require.Equal(t, 1, starts)
	require.Equal(t, record.NotJudged, inLab.Outcome, inLab.String())
	require.Contains(t, inLab.Cause, "replay the saved schedule")
}
