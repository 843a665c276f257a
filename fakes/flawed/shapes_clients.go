package flawed

import (
	"context"
	"maps"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
)

// The managers in this file differ in the clients that they create, and in what they report to the harness.

// maxLag is how long a watch may lag behind what a probe has read before the manager switches members. Waiting for the next probe instead
// would leave the view stale for too long.
const maxLag = time.Second

// watchAndProbe applies its watch's events, and switches to any member that has newer data.
func watchAndProbe(ctx context.Context, target harness.Target, publish func(harness.View)) error {
	config := target.Config()
	probes, done := make(chan probeResult), make(chan struct{})
	go func() {
		defer close(done)
		probeMembers(ctx, config, probes)
	}()
	defer func() { <-done }()
	return follow(ctx, config, func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
		return compare(ctx, client, probes, publish)
	}, publish)
}

// compare publishes the view from a watch, and checks it against each probe. When they disagree, it switches to the probed member, and
// reads and watches again. It returns when ctx ends, or no member answers the client.
func compare(ctx context.Context, client *clientv3.Client, probes <-chan probeResult, publish func(harness.View)) error {
	members, next := client.Endpoints(), 0
	for r := newReader(client); r.usable(ctx); pauseFor(ctx, pause) {
		since := time.Now()
		known, revision, err := r.read(ctx)
		if err != nil {
			continue
		}
		publish(harness.View{Facts: known, Revision: revision})
		changes, stop := watch(ctx, client, revision)
		updated, due := true, revision
		reading, readErr := false, make(chan error, 1)
		var latest probeResult
		var lagExpired <-chan time.Time
		for good := true; good; {
			select {
			case change, open := <-changes:
				if good = open && change.Err() == nil; !good {
					next++
					client.SetEndpoints(members[next%len(members)])
					break
				}
				for _, e := range change.Events {
					if e.Type == clientv3.EventTypeDelete {
						delete(known, instance(e.Kv.Key))
					} else {
						known[instance(e.Kv.Key)] = string(e.Kv.Value)
					}
					// Use the event's revision, because the header's revision is ahead of the events while a watch catches up.
					revision = e.Kv.ModRevision
				}
				updated = true
				publish(harness.View{Facts: known, Revision: revision})
			case probe := <-probes:
				if probe.start.Before(since) {
					// Ignore a probe that began before the last full read, because its result may be older than the view.
					break
				}
				same := maps.Equal(probe.facts, known)
				// The probe also detects a restore from a backup, after which the revision is lower, or the same revision has different
				// entries.
				good = probe.revision >= due && (same || updated && revision >= due && revision != probe.revision)
				if !good {
					client.SetEndpoints(probe.endpoint)
				} else if !reading {
					reading = true
					// Check that the client's own member still answers, because the watch on a member that was removed from the cluster
					// just goes silent. Read in the background, so that events are applied meanwhile.
					go func() {
						_, _, err := read(ctx, client)
						readErr <- err
					}()
				}
				updated, due, latest = false, probe.revision, probe
				lagExpired = time.After(maxLag)
			case <-lagExpired:
				good = revision >= latest.revision || maps.Equal(latest.facts, known)
				if !good {
					client.SetEndpoints(latest.endpoint)
				}
			case err := <-readErr:
				if reading, good = false, err == nil; !good {
					client.SetEndpoints(latest.endpoint)
				}
			}
		}
		stop()
	}
	return ctx.Err()
}

// probeResult is the result of a read through one member.
type probeResult struct {
	start    time.Time
	endpoint string
	facts    harness.Facts
	revision int64
}

// probeMembers reads through each member in turn, with a separate client, until ctx ends.
func probeMembers(ctx context.Context, config clientv3.Config, probes chan<- probeResult) {
	for next := 0; ctx.Err() == nil; next++ {
		endpoint := config.Endpoints[next%len(config.Endpoints)]
		one := config
		one.Endpoints = []string{endpoint}
		_ = runClient(ctx, one, func(ctx context.Context, client *clientv3.Client, _ func(harness.View)) error {
			start := time.Now()
			facts, revision, err := read(ctx, client)
			if err == nil {
				select {
				case probes <- probeResult{start, endpoint, facts, revision}:
				case <-ctx.Done():
				}
			}
			return err
		}, nil) // on failure, try the next member
		pauseFor(ctx, recheck)
	}
}

// newPullOnly returns a manager that has only the three methods of harness.Manager, so the harness must poll its view.
func newPullOnly(s harness.Setup) (harness.Manager, error) {
	m, err := harness.Mirror{FollowTarget: withClient(rereads)}.New(s)
	return struct{ harness.Manager }{m}, err
}

// noCredentials creates its client from the addresses alone.
func noCredentials(ctx context.Context, target harness.Target, publish func(harness.View)) error {
	return follow(ctx, clientv3.Config{Endpoints: target.Endpoints, DialOptions: target.DialOptions, Logger: target.Log}, rewatches,
		publish)
}

// mirrorFunc publishes what it sees through a client, for as long as the client is usable.
type mirrorFunc func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error

// withClient runs mirror on ordinary clientv3 clients.
func withClient(mirror mirrorFunc) func(context.Context, harness.Target, func(harness.View)) error {
	return func(ctx context.Context, target harness.Target, publish func(harness.View)) error {
		return follow(ctx, target.Config(), mirror, publish)
	}
}

// follow calls mirror with a new client whenever it returns, until ctx ends. It backs off when a client fails quickly, for example
// because its password is no longer valid.
func follow(ctx context.Context, c clientv3.Config, mirror mirrorFunc, publish func(harness.View)) error {
	for wait := pause; ctx.Err() == nil; pauseFor(ctx, wait) {
		began := time.Now()
		_ = runClient(ctx, c, mirror, publish) // on failure, retry with a new client
		wait = min(2*wait, timeout)
		if time.Since(began) > timeout {
			wait = pause
		}
	}
	return ctx.Err()
}

func runClient(ctx context.Context, c clientv3.Config, mirror mirrorFunc, publish func(harness.View)) error {
	c.Context, c.DialTimeout = ctx, timeout
	keepAlive(&c)
	client, err := clientv3.New(c)
	if err != nil {
		return err
	}
	defer client.Close()
	return mirror(ctx, client, publish)
}
