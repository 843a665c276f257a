package flawed

import (
	"context"
	"errors"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// This file implements the mistake "settles". Such a manager closes its watch when the leader changes, and opens another only once the
// leader has been stable for a while. That wait is an election timeout at first, and doubles with each further change.

var errLeaderChanged = errors.New("the leader changed")

// awaitLeaderChange blocks until the leader changes, or ctx ends.
func (f *follower) awaitLeaderChange(ctx context.Context, m *member) error {
	first := f.term(ctx, m)
	for ctx.Err() == nil {
		pauseFor(ctx, f.cluster.manager.setup.Timing.Election)
		if now := f.term(ctx, m); now > first && first > 0 {
			return errLeaderChanged
		}
	}
	return ctx.Err()
}

// settle blocks until the leader has been stable for f.settleTime, or ctx ends.
func (f *follower) settle(ctx context.Context, m *member) {
	election := f.cluster.manager.setup.Timing.Election
	f.settleTime = max(f.settleTime, election)
	term, since := f.term(ctx, m), time.Now()
	for ctx.Err() == nil && time.Since(since) < f.settleTime {
		pauseFor(ctx, election)
		if now := f.term(ctx, m); now != term {
			term, since = now, time.Now()
			f.settleTime *= 2
		}
	}
}

// term returns a member's raft term, or zero if it does not answer.
func (f *follower) term(ctx context.Context, m *member) uint64 {
	ctx, cancel := withTimeout(ctx, f.traits.request)
	defer cancel()
	client, err := m.etcdClient(ctx)
	if err != nil {
		return 0
	}
	resp, err := client.Get(ctx, f.prefix, clientv3.WithSerializable(), clientv3.WithCountOnly())
	if err != nil {
		return 0
	}
	return resp.Header.RaftTerm
}
