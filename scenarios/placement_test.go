package scenarios_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// watcherAfter returns a plain watcher that calls prepare with its configuration before it connects. The watcher exits if prepare fails.
func watcherAfter(prepare func(context.Context, *clientv3.Config) error) harness.Candidate {
	follow := func(ctx context.Context, target harness.Target, publish func(harness.View)) error {
		config := target.Config()
		if err := prepare(ctx, &config); err != nil {
			return err
		}

		client, err := clientv3.New(config)
		if err != nil {
			return err
		}
		defer client.Close()
		return watcher{}.follow(ctx, client, publish)
	}
	return harness.NewCandidate("watcher", harness.Mirror{FollowTarget: follow}.New, services.Workload())
}

func rejectOldCluster(_ context.Context, config *clientv3.Config) error {
	config.RejectOldCluster = true
	config.DialTimeout = 2 * time.Second
	return nil
}

func readEachEndpoint(ctx context.Context, config *clientv3.Config) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	for _, endpoint := range config.Endpoints {
		one := *config
		one.Endpoints = []string{endpoint}
		client, err := clientv3.New(one)
		if err != nil {
			return err
		}
		_, err = client.Get(ctx, "/health")
		if err := errors.Join(err, client.Close()); err != nil {
			return err
		}
	}
	return nil
}

// placeOn runs a scenario that only starts the client c with its watch on the given member. It returns the result, the members on which the
// client then had a watch, and how many times the harness started the scenario.
func placeOn(t *testing.T, member string, c harness.Candidate) (r *harness.Result, attached []string, runs int) {
	body := func(w *harness.World) {
		runs++
		w.StartManager(harness.WatchOn(w.Cluster("alpha").Member(member)))
		attached = w.Snapshot().WatchedAt("alpha", w.Elapsed())
	}
	r = execute(t, harness.Scenario{Name: "own", Clusters: []harness.Spec{{Name: "alpha", Members: 3}}, Body: body}, c)
	return r, attached, runs
}

func TestClientThatNeedsEveryEndpointIsPlaced(t *testing.T) {
	if testutil.Delegated(t) {
		return
	}

	for wantRuns, c := range map[int]harness.Candidate{1: watcherAfter(rejectOldCluster), 2: watcherAfter(readEachEndpoint)} {
		for _, member := range []string{"m1", "m3"} {
			r, attached, runs := placeOn(t, member, c)
			require.Equal(t, record.Passed, r.Outcome, r)
			require.Equal(t, []string{member}, attached)
			require.Equal(t, wantRuns, runs)
		}
	}
}

func TestImpatientVersionCheckGetsASecondRun(t *testing.T) {
	if testutil.Delegated(t) {
		return
	}

	c := watcherAfter(func(_ context.Context, config *clientv3.Config) error {
		config.RejectOldCluster = true
		config.DialTimeout = 900 * time.Millisecond
		return nil
	})
	r, _, _ := placeOn(t, "m2", c)
	require.Equal(t, record.Passed, r.Outcome, r)
}

func TestClientOfTheFirstEndpointFailsItsStart(t *testing.T) {
	if testutil.Delegated(t) {
		return
	}

	c := watcherAfter(func(_ context.Context, config *clientv3.Config) error {
		config.Endpoints = config.Endpoints[:1]
		return nil
	})
	r, _, _ := placeOn(t, "m2", c)
	require.Equal(t, record.Failed, r.Outcome, r)
	require.Empty(t, r.Record.Faults)
}
