package flawed

import (
	"context"
	"errors"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/connectivity"
)

// watchMonitors are the goroutines that run alongside a watch and detect when to abandon it.
type watchMonitors struct {
	errs    chan error // receives the first reason to abandon the watch
	running sync.WaitGroup
}

// startMonitors starts the monitors of a watch. They run until ctx ends. plain is ctx without WithRequireLeader.
func (f *follower) startMonitors(ctx, plain context.Context, m *member, client *clientv3.Client, w clientv3.Watcher) *watchMonitors {
	h := &watchMonitors{errs: make(chan error, 1)}
	if f.traits.progress > 0 {
		h.run(ctx, func() error { return f.requestProgress(ctx, plain, w) })
	}
	if f.traits.probe > 0 {
		h.run(ctx, func() error { return f.probe(ctx, m) })
	}
	if f.traits.maxLatency > 0 {
		h.run(ctx, func() error { return f.checkLatency(ctx, client) })
	}
	if f.traits.settles {
		h.run(ctx, func() error { return f.awaitLeaderChange(ctx, m) })
	}
	if f.traits.eachMember {
		h.run(ctx, func() error { return f.awaitDisconnect(ctx, client) })
	}
	return h
}

func (m *watchMonitors) run(ctx context.Context, f func() error) {
	m.running.Go(func() {
		if err := f(); ctx.Err() == nil {
			select {
			case m.errs <- err:
			default: // another monitor has already reported a reason
			}
		}
	})
}

// wait blocks until the monitors have ended.
func (m *watchMonitors) wait() { m.running.Wait() }

// requestProgress requests progress periodically, until that fails or ctx ends. The context's metadata selects the stream, so a request
// with a different context from the watch's goes to a different stream.
func (f *follower) requestProgress(ctx, plain context.Context, w clientv3.Watcher) error {
	ticking, stop := ticks(f.traits.progress)
	defer stop()
	if f.traits.usesWrongStream {
		ctx = plain
	}
	for {
		select {
		case <-ticking:
			if err := w.RequestProgress(ctx); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

var errDisconnected = errors.New("the connection broke")

// awaitDisconnect blocks until an open connection breaks, so that the follower can switch members. Left alone, clientv3 would reopen the
// watch on the same member, and wait for as long as that member is down.
func (f *follower) awaitDisconnect(ctx context.Context, client *clientv3.Client) error {
	conn := client.ActiveConnection()
	for state := conn.GetState(); ; state = conn.GetState() {
		if !conn.WaitForStateChange(ctx, state) {
			return ctx.Err()
		}
		if state == connectivity.Ready {
			return errDisconnected
		}
	}
}

var errStale = errors.New("another member has newer data")

// errRestored means that a linearizable read was older than what was seen before it: the cluster was restored from a backup.
var errRestored = errors.New("the cluster was rolled back")

// probe compares the watch with reads through other members, until the watch is stale or ctx ends.
func (f *follower) probe(ctx context.Context, watched *member) error {
	ticking, stop := ticks(f.traits.probe)
	defer stop()
	others := f.cluster.others(watched)
	if f.traits.probesSameMember || len(others) == 0 {
		others = []*member{watched}
	}
	newest, answered := f.state.newest(), time.Now()
	for next := 0; ; {
		select {
		case <-ticking:
		case <-ctx.Done():
			return ctx.Err()
		}
		previous := newest
		if newest = f.state.newest(); f.traits.sharesLiveness && newest > previous {
			continue
		}
		before := f.state.revision(f.prefix)
		var resp *clientv3.GetResponse
		var err error
		f.cluster.withSharedLock(ctx, f.traits.sharesLock, func() {
			bounded, cancel := context.WithTimeout(ctx, f.traits.probeTimeout)
			defer cancel()
			var client *clientv3.Client
			if client, err = others[next%len(others)].etcdClient(bounded); err == nil {
				resp, err = client.Get(bounded, f.prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
			}
		})
		if err != nil || resp == nil {
			next++ // no answer, so try the next member
			if time.Since(answered) > f.traits.idle && !f.traits.trustsOpenWatch {
				f.state.markStale(f.prefix)
			}
			continue
		}
		answered = time.Now()
		f.lastResponse = answered
		switch {
		case (resp.Header.Revision < before || f.state.behind(f.prefix)) && !f.traits.ignoresRestore:
			return errRestored
		case f.state.has(f.prefix, resp):
			continue
		}
		pauseFor(ctx, f.traits.probeGrace)
		if f.state.has(f.prefix, resp) {
			continue
		}
		if !f.traits.trustsFollowers || !f.becomesFollower(ctx, watched) {
			return errStale
		}
	}
}

// becomesFollower waits for one request timeout, and then reports whether m is a raft follower that knows a leader.
func (f *follower) becomesFollower(ctx context.Context, m *member) bool {
	pauseFor(ctx, f.traits.request)

	ctx, cancel := withTimeout(ctx, f.traits.request)
	defer cancel()
	client, err := m.etcdClient(ctx)
	if err != nil {
		return false
	}
	status, err := pb.NewMaintenanceClient(client.ActiveConnection()).Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return false
	}
	return status.Leader != 0 && status.Leader != status.Header.MemberId
}

var errSlow = errors.New("the member answers slowly")

// checkLatency queries the client's member once per probe interval, until a response takes longer than f.traits.maxLatency or ctx ends.
func (f *follower) checkLatency(ctx context.Context, client *clientv3.Client) error {
	ticking, stop := ticks(f.traits.probe)
	defer stop()
	for {
		select {
		case <-ticking:
		case <-ctx.Done():
			return ctx.Err()
		}
		start := time.Now()
		bounded, cancel := withTimeout(ctx, f.traits.request)
		_, err := client.Get(bounded, f.prefix, clientv3.WithSerializable(), clientv3.WithCountOnly())
		cancel()
		if err == nil && time.Since(start) > f.traits.maxLatency {
			return errSlow
		}
	}
}
