package main

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
)

// plain is the timing of a library that only watches: no probe, progress requests, idle timeout or registration.
func plain(bound.Manager) bound.Manager { return bound.Manager{} }

// pause is how long an adapter waits to retry after a library gives up. These libraries leave retries to the caller.
const pause = time.Second

// library returns the candidate for a library that follows keys through a given etcd client. follow is called again whenever it returns.
func library(
	name, summary string, keys *harness.Workload, follow func(context.Context, *clientv3.Client, func(harness.Facts)) error,
) harness.Candidate {
	return harness.Candidate{
		Name: name, Summary: summary, Workloads: []*harness.Workload{keys}, Timing: plain,
		New: harness.Mirror{Follow: func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
			return retry(ctx, publish, func(ctx context.Context, show func(harness.Facts)) error { return follow(ctx, client, show) })
		}}.New,
	}
}

// retry calls follow until ctx ends, with a pause after each call. During a pause, the published view keeps its entries and shows the
// error. Views have no revision and no health status, because most of these libraries report neither.
func retry(ctx context.Context, publish func(harness.View), follow func(context.Context, func(harness.Facts)) error) error {
	var last harness.Facts
	for {
		err := follow(ctx, func(facts harness.Facts) {
			last = facts
			publish(harness.View{Facts: facts})
		})
		if ctx.Err() != nil {
			return nil
		}
		publish(harness.View{Facts: last, Err: err})
		timer := time.NewTimer(pause)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return nil
		}
	}
}
