package bench_test

import (
	"context"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bench"
	"github.com/stormwatch/stormwatch/harness/virtual"
)

// mine stands for your manager. Any [harness.Candidate] will do; this one follows its settings with a plain watch.
var mine = harness.NewClient("mine", func(ctx context.Context, client *clientv3.Client) error {
	for range client.Watch(ctx, "/shop/", clientv3.WithPrefix()) {
	}
	return nil
}, harness.Keys(map[string]string{"/shop/limit": "17"}))

// This benchmark measures how long your manager takes to recover when the leader is killed. Each iteration is one seed in virtual time, so
// "go test -bench . -benchtime 20x" measures twenty failovers. For the other built-in faults, range over [bench.Cases].
func Example() {
	var b *testing.B // the argument of your benchmark

	c := bench.Case{Name: "leader-killed", Fault: "Kill(alpha/leader)"}
	series := bench.Series{Case: c}
	for seed := uint64(1); b.Loop(); seed++ {
		bench.InTest(c.Name, func(t *testing.T) {
			engine := virtual.New(t, seed)
			m := bench.Measure(t.Context(), engine, c, mine, bench.Options{Seed: seed})
			series.Measured = append(series.Measured, m)
		})
	}

	summary := series.Summary()
	if summary.Over > 0 || summary.Broken > 0 {
		b.Fatalf("%d recoveries missed their bound, and %d runs measured nothing: %+v", summary.Over, summary.Broken, series.Measured)
	}

	median, _ := summary.Took.Quantile(0.5)
	slowest, _ := summary.Took.Quantile(1)
	b.ReportMetric(float64(median), "ns/op") // otherwise that is the time to simulate
	b.ReportMetric(slowest.Seconds(), "max-s")
}
