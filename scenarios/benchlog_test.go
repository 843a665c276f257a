package scenarios_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bench"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// loggingWatcher lists and watches a prefix, and keeps its own log of when it received which revision.
type loggingWatcher struct {
	prefix string
	// relapsesAfter, if positive, makes the watcher stop for good that long after its first watch has ended.
	relapsesAfter time.Duration
	// hasView makes the watcher publish its keys as a view. Otherwise it is judged by its traffic.
	hasView bool

	started    time.Time
	deliveries []loggedDelivery
}

type loggedDelivery struct {
	at       time.Duration // since the watcher started
	revision int64
}

func (w *loggingWatcher) candidate() harness.Candidate {
	c := harness.NewClient("logging", w.run, services.Workload())
	if w.hasView {
		c = harness.NewCandidate("logging", harness.Mirror{Follow: w.runWithView}.New, services.Workload())
	}
	c.Client = harness.RecommendedSettings
	return c
}

func (w *loggingWatcher) run(ctx context.Context, c *clientv3.Client) error {
	return w.runWithView(ctx, c, func(harness.View) {})
}

func (w *loggingWatcher) runWithView(ctx context.Context, c *clientv3.Client, publish func(harness.View)) error {
	w.started = time.Now()
	working, stop := context.WithCancel(ctx)
	defer stop()
	for ; working.Err() == nil; time.Sleep(200 * time.Millisecond) {
		if w.follow(working, c, publish) && w.relapsesAfter > 0 {
			defer time.AfterFunc(w.relapsesAfter, stop).Stop()
		}
	}
	<-ctx.Done()
	return nil
}

// follow reads the prefix, and watches it until the watch ends. It reports whether the read succeeded.
func (w *loggingWatcher) follow(ctx context.Context, c *clientv3.Client, publish func(harness.View)) bool {
	reading, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	list, err := c.Get(reading, w.prefix, clientv3.WithPrefix())
	if err != nil {
		return false
	}
	w.deliveries = append(w.deliveries, loggedDelivery{time.Since(w.started), list.Header.Revision})
	keys := map[string]string{}
	for _, kv := range list.Kvs {
		keys[string(kv.Key)] = string(kv.Value)
	}
	publish(harness.View{Facts: services.Workload().Facts(keys)})

	watching, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer cancel()
	for r := range c.Watch(watching, w.prefix, clientv3.WithPrefix(), clientv3.WithRev(list.Header.Revision+1)) {
		for _, e := range r.Events {
			w.deliveries = append(w.deliveries, loggedDelivery{time.Since(w.started), e.Kv.ModRevision})
			keys[string(e.Kv.Key)] = string(e.Kv.Value) // a deletion has an empty value, which is no entry
		}
		publish(harness.View{Facts: services.Workload().Facts(keys)})
	}
	return true
}

// recovery returns how long after from the log shows a new update, and no more update that is over 2 s late. It is negative if updates were
// still late in the last 5 s before the time end.
func (w *loggingWatcher) recovery(r *record.Record, from, end time.Duration) time.Duration {
	const late, calm = 2 * time.Second, 5 * time.Second
	took := time.Duration(-1)
	for _, c := range r.Commits {
		if c.Begun <= from || c.At > end || !strings.HasPrefix(c.Key, w.prefix) {
			continue
		}
		arrived := end // the run heals its fault at that time
		if i := slices.IndexFunc(w.deliveries, func(d loggedDelivery) bool { return d.revision >= c.Revision }); i >= 0 {
			arrived = min(arrived, r.ManagerStart+w.deliveries[i].at)
		}

		isLate := arrived-c.At > late
		switch {
		case arrived >= end-calm && isLate:
			return -1
		case arrived < end && (isLate || took < 0):
			took = arrived - from
		}
	}
	return took
}

func measure(t *testing.T, c bench.Case, client harness.Candidate, seed uint64) (r *harness.Result) {
	t.Run("bench", func(t *testing.T) {
		r = bench.Run(t.Context(), virtual.New(t, seed), c, client, bench.Options{Seed: seed})
	})
	return r
}

// The watchers of /services/ get every update, and that of one service gets an update only every five seconds.
func TestBenchAgreesWithTheClientsOwnLog(t *testing.T) {
	testutil.Long(t)
	cases := bench.Cases()
	for _, f := range []string{"Isolate(alpha/follower)", "RollingRestart(alpha)", "HalfOpen(alpha/leader)"} {
		cases = append(cases, bench.Case{Name: f, Fault: f})
	}

	watchers := map[string]loggingWatcher{
		"traffic":   {prefix: "/services/"},
		"rare keys": {prefix: rareKeys},
		"view":      {prefix: "/services/", hasView: true},
	}

	for _, c := range cases {
		for name, watcher := range watchers {
			t.Run(c.Name+"/"+name, func(t *testing.T) {
				for seed := *firstSeed + 1; seed < *firstSeed+3; seed++ {
					w := new(watcher)
					r := measure(t, c, w.candidate(), seed)
					m := bench.Of(r)
					require.Empty(t, m.Failure)

					injected := r.Record.Faults[0]
					from := injected.From
					if c.Name == "long-outage" { // this case measures from the end of its fault
						from = injected.To
					}
					want := w.recovery(r.Record, from, injected.From+m.Length)
					if want > bench.Longest(bound.Production()) { // it was still stalling when the benchmark stops waiting
						want = -1
					}
					require.InDelta(t, want.Seconds(), m.Took.Seconds(), 0.1, "seed %d", seed)
					require.Equal(t, want < 0, m.Took < 0, "seed %d", seed)
				}
			})
		}
	}
}

func TestBenchSeesARelapseWithAnySeed(t *testing.T) {
	testutil.SkipIfShort(t)
	w := &loggingWatcher{prefix: "/services/", relapsesAfter: 15 * time.Second}
	m := bench.Of(measure(t, bench.Case{Name: "isolated", Fault: "Isolate(alpha/leader)"}, w.candidate(), 2))
	require.Negative(t, m.Took)
	require.NotEmpty(t, m.Problem)
}

func TestBenchHasNoFigureIfTheFaultMissed(t *testing.T) {
	testutil.SkipIfShort(t)
	w := &loggingWatcher{prefix: "/services/"}
	m := bench.Of(measure(t, bench.Case{Name: "missed", Fault: "DropKeepAlives(alpha/leader)"}, w.candidate(), 2))
	require.True(t, m.NotJudged)
	require.Contains(t, m.Failure, "the client had no lease")
}

// The leak is a problem, but it is not why the view is stale.
func TestBenchHasNoFigureIfTheOnlyEndpointIsLost(t *testing.T) {
	testutil.SkipIfShort(t)
	w := &loggingWatcher{prefix: "/services/"}
	leaky := harness.NewClient("leaky", func(ctx context.Context, c *clientv3.Client) error {
		go time.Sleep(24 * time.Hour)
		return w.run(ctx, c)
	}, services.Workload())
	leaky.OneEndpoint = true

	r := measure(t, bench.Case{Name: "killed", Fault: "Kill(alpha/watched)"}, leaky, 2)
	require.NotEmpty(t, r.Failed())
	require.True(t, bench.Of(r).NotJudged, "%+v\n%s", bench.Of(r), r)
}
