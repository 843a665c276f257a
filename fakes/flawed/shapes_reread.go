package flawed

import (
	"context"
	"maps"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
)

// The managers in this file read all keys again whenever something may have changed. They differ in how they learn of a change.

// rereads keeps one watch, and opens another when a read reveals a missed update.
func rereads(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
	r := newReader(client)
	var known harness.Facts
	var revision int64
	refresh := func() bool {
		facts, at, err := r.read(ctx)
		if err == nil {
			known, revision = facts, at
			publish(harness.View{Facts: known, Revision: revision})
		}
		return err == nil
	}
	for ; r.usable(ctx); pauseFor(ctx, pause) {
		if !refresh() {
			continue
		}
		changes, stop := watch(ctx, client, revision)
		for good := true; good; {
			select {
			case change, open := <-changes:
				good = open && change.Err() == nil && refresh()
			case <-time.After(recheck):
				before := known
				good = refresh() && maps.Equal(before, known)
			}
		}
		stop()
	}
	return ctx.Err()
}

// rewatches waits for each update with a new, short-lived watch.
func rewatches(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
	return readLoop(ctx, client, publish, func(revision int64) {
		waiting, stop := context.WithTimeout(ctx, recheck)
		defer stop()
		change := <-client.Watch(waiting, prefix, clientv3.WithPrefix(), clientv3.WithRev(revision+1))
		if change.Err() != nil {
			pauseFor(waiting, pause)
		}
	})
}

// readOnSignal treats every watch response, including creation, as a signal to read. Its watches are short-lived and have no start
// revision.
func readOnSignal(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
	r := newReader(client)
	refresh := func() bool {
		facts, _, err := r.read(ctx)
		if err == nil {
			publish(harness.View{Facts: facts})
		}
		return err == nil
	}
	for r.usable(ctx) {
		if !refresh() {
			pauseFor(ctx, pause)
			continue
		}
		watching, stop := context.WithTimeout(ctx, recheck)
		for change := range client.Watch(watching, prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify()) {
			if change.Err() != nil {
				pauseFor(watching, pause)
			}
			if !refresh() {
				break
			}
		}
		stop()
	}
	return ctx.Err()
}

// pollInterval is the pause between two reads of the manager slow-poller.
const pollInterval = 30 * time.Second

func polls(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
	return readLoop(ctx, client, publish, func(int64) { pauseFor(ctx, pollInterval) })
}

// readLoop reads everything, waits, and reads again, while its client is usable. wait is given the revision of the last read.
func readLoop(ctx context.Context, client *clientv3.Client, publish func(harness.View), wait func(revision int64)) error {
	for r := newReader(client); r.usable(ctx); {
		facts, revision, err := r.read(ctx)
		if err != nil {
			pauseFor(ctx, pause)
			continue
		}
		publish(harness.View{Facts: facts, Revision: revision})
		wait(revision)
	}
	return ctx.Err()
}
