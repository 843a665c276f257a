package scenarios_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

const switchKey = "/switch"

var switchSubject = harness.Subject{Kind: "switch", Name: "main"}

// switchClient returns a client whose workload flips one key between "on" and "off". follow is the client's code, and calls show with each
// value that it sees.
func switchClient(follow func(ctx context.Context, client *clientv3.Client, show func([]byte))) harness.Candidate {
	flip := func(ctx context.Context, l *harness.Ledger) error {
		pace := l.Pace()
		defer pace.End()
		for n := 0; pace.Next(ctx); n++ {
			value := []string{"on", "off"}[n%2]
			if err := l.Write(ctx, switchSubject, value, clientv3.OpPut(switchKey, value)); err != nil {
				return err
			}
		}
		return ctx.Err()
	}
	workload := &harness.Workload{
		Name: "switch", Prefixes: []string{switchKey}, Kinds: []harness.Kind{{Name: "switch", Every: 1}},
		Programs: func() []harness.Program { return []harness.Program{{Name: "flip", Run: flip}} },
	}

	mirror := harness.Mirror{Follow: func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
		follow(ctx, client, func(value []byte) { publish(harness.View{Facts: harness.Facts{switchSubject: string(value)}}) })
		return nil
	}}
	return harness.NewCandidate("switch", mirror.New, workload)
}

func TestSwitchFailsOnlyIfFrozen(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	c := switchClient(func(ctx context.Context, client *clientv3.Client, show func([]byte)) {
		for response := range client.Watch(ctx, switchKey) {
			for _, e := range response.Events {
				show(e.Kv.Value)
			}
		}
	})

	frozen := execute(t, scenarioByName(t, "hung-leader-disk"), c)
	require.Equal(t, []string{"freshness"}, frozen.FailedChecks(), frozen)
	require.Negative(t, frozen.Recovery, frozen)

	live := execute(t, scenarioByName(t, "leader-moved"), c)
	require.Equal(t, record.Passed, live.Outcome, live)
}

// This client polls once per two flips of the key, so it always reads the same value. Its view never changes, but is fresh, and must not be
// taken for a frozen view.
func TestPolledSwitchIsNotFrozen(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	c := switchClient(func(ctx context.Context, client *clientv3.Client, show func([]byte)) {
		for pause(ctx, 100*time.Millisecond); ctx.Err() == nil; pause(ctx, time.Second) {
			if response, err := client.Get(ctx, switchKey); err == nil && len(response.Kvs) > 0 {
				show(response.Kvs[0].Value)
			}
		}
	})
	c.Timing = func(harness.ManagerTiming) harness.ManagerTiming { return harness.ManagerTiming{Poll: time.Second} }

	r := execute(t, scenarioByName(t, "leader-moved"), c)
	require.Empty(t, r.FailedChecks(), r)
}
