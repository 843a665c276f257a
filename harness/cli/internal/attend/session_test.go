package attend_test

import (
	"context"
	"encoding/json"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/cli/internal/attend"
	"github.com/stormwatch/stormwatch/harness/internal/client/subprocess"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
)

// sessionOutput is the output of a monitoring session.
type sessionOutput struct {
	mu       sync.Mutex
	reports  []string
	results  []*harness.Result
	err      error
	leftover *clientv3.GetResponse // the result of reading the key of Options.Write after the session has ended
}

func (s *sessionOutput) failed() (checks []string) {
	for _, r := range s.results {
		checks = append(checks, r.FailedChecks()...)
	}
	return slices.Compact(checks)
}

// runSession runs the program follow against a three-member cluster, into which body injects faults. A session of attend judges the program
// without knowing about the faults. change may adjust the session's options.
func runSession(
	t *testing.T, follow func(ctx context.Context, target harness.Target, report func(map[string]any)), change func(*attend.Options),
	body func(*harness.World),
) *sessionOutput {
	t.Helper()
	return runSessionOn(t, harness.Spec{Name: "alpha", Members: 3}, follow, change, body)
}

// runSessionOn is runSession for a cluster with the given spec.
func runSessionOn(
	t *testing.T, spec harness.Spec, follow func(ctx context.Context, target harness.Target, report func(map[string]any)),
	change func(*attend.Options), body func(*harness.World),
) *sessionOutput {
	t.Helper()
	s := &sessionOutput{}
	both := func(ctx context.Context, target harness.Target, publish func(harness.View)) error {
		from, to := io.Pipe()
		o := attend.Options{
			Cluster: "staging", Config: func() (clientv3.Config, error) { return target.Config(), nil },
			ViewPrefixes: []string{counters.Prefix},
			In:           from,
			Programs:     []subprocess.Exec{{}}, Timing: bound.Outside().With(bound.Manager{}), Window: time.Hour, Log: zap.NewNop(),
			Report: func(what string) { s.mu.Lock(); defer s.mu.Unlock(); s.reports = append(s.reports, what) },
			Judge: func(_ time.Time, r *record.Record, over bool) {
				if over {
					s.results = append(s.results, harness.Judged(harness.Result{}, r))
				}
			},
		}
		if change != nil {
			change(&o)
		}
		var both sync.WaitGroup
		both.Go(func() {
			s.err = attend.New(o).Run(ctx, func() {})
			_ = from.Close() // a session that could not start reads nothing, which would block the program
		})
		if o.ViewPrefixes == nil { // the program has no view, so publish one here, or the surrounding run would wait an hour
			client, err := clientv3.New(target.Config())
			require.NoError(t, err)
			defer client.Close()
			outer := publish
			publish = func(harness.View) {}
			both.Go(func() { _ = counters.Watch(ctx, client, outer) })
		}
		follow(ctx, target, func(view map[string]any) {
			keys, _ := view["keys"].(map[string]string)
			publish(harness.View{Facts: counters.Workload().Facts(keys)})
			view["cluster"] = "alpha"
			line, _ := json.Marshal(map[string]any{"clusters": []any{view}})
			_, _ = to.Write(append(line, '\n'))
		})
		_ = to.Close()
		both.Wait()
		if o.Write != "" {
			client, err := clientv3.New(target.Config())
			require.NoError(t, err)
			defer client.Close()
			key, _, _ := strings.Cut(o.Write, "=")
			s.leftover, err = client.Get(context.Background(), key)
			require.NoError(t, err)
		}
		return nil
	}
	subject := harness.Candidate{
		Name: "subject", Summary: "A program that is attended.", New: harness.Mirror{FollowTarget: both}.New,
		Workloads: []*harness.Workload{counters.Workload()},
		Timing:    func(harness.ManagerTiming) harness.ManagerTiming { return harness.ManagerTiming{} },
		Within:    harness.Limits{Any: time.Hour},
	}
	scenario := harness.Scenario{Name: "beside", Clusters: []harness.Spec{spec}, Body: body}
	r := harness.Execute(t.Context(), virtual.New(t, 1), scenario, subject, harness.Options{})
	require.NotEqual(t, record.NotJudged, r.Outcome, r)
	return s
}

// watchingProgram reads the keys and then follows them with a watch. It reads again only if the watch closes, so it misses a silent
// failure.
func watchingProgram(ctx context.Context, target harness.Target, report func(map[string]any)) {
	client, _ := clientv3.New(target.Config())
	defer client.Close()
	runstate.Poll(ctx, time.Second, func() {
		read, err := client.Get(ctx, counters.Prefix, clientv3.WithPrefix())
		if err != nil {
			return
		}
		keys := map[string]string{}
		for _, kv := range read.Kvs {
			keys[string(kv.Key)] = string(kv.Value)
		}
		report(map[string]any{"keys": keys})
		for resp := range client.Watch(ctx, counters.Prefix, clientv3.WithPrefix(), clientv3.WithRev(read.Header.Revision+1)) {
			for _, e := range resp.Events {
				keys[string(e.Kv.Key)] = string(e.Kv.Value)
			}
			report(map[string]any{"keys": keys})
		}
	})
}

// pollingProgram reads once a second, and moves to the next member after an error.
func pollingProgram(ctx context.Context, target harness.Target, report func(map[string]any)) {
	var clients []*clientv3.Client
	for _, e := range target.Endpoints {
		one := target.Config()
		one.Endpoints = []string{e}
		client, _ := clientv3.New(one)
		defer client.Close()
		clients = append(clients, client)
	}
	at := 0
	runstate.Poll(ctx, time.Second, func() {
		readCtx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		read, err := clients[at].Get(readCtx, counters.Prefix, clientv3.WithPrefix())
		if err != nil {
			at = (at + 1) % len(clients)
			return
		}
		keys := map[string]string{}
		for _, kv := range read.Kvs {
			keys[string(kv.Key)] = string(kv.Value)
		}
		report(map[string]any{"keys": keys})
	})
}
