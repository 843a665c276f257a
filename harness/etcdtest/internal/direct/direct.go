// Package direct makes the client for a test's setup and checks. It bypasses the links, and moves on when a member dies or hangs.
package direct

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
)

const (
	// patience is how long a request waits for a member that works.
	patience = time.Minute
	// pollInterval is how often a stream looks for another leader.
	pollInterval = 100 * time.Millisecond
)

// Router chooses a member for each request.
type Router struct {
	Cluster *harness.Cluster
	// HoldFaults keeps faults from beginning until release is called. It may be nil.
	HoldFaults func() (release func())
}

// Client returns a new client. Its Cluster, Auth and Maintenance stay with the member that works now.
func (r Router) Client() (*clientv3.Client, error) {
	d, err := r.choose(context.Background())
	if err != nil {
		return nil, err
	}

	client := clientv3.NewCtxClient(context.Background())
	client.KV = kv{r}
	client.Lease = clientv3.NewLeaseFromLeaseClient(leases{r}, client, patience)
	client.Watcher = watcher{r, client.Ctx()}
	client.Cluster = d.Cluster
	client.Auth = d.Auth
	client.Maintenance = d.Client.Maintenance
	return client, nil
}

func (r Router) isReplicated() bool { return len(r.Cluster.Members()) > 1 }

// choose blocks until a member has shown that it can commit.
func (r Router) choose(ctx context.Context) (chosen harness.Direct, err error) {
	if !r.isReplicated() {
		return r.Cluster.Members()[0].Direct()
	}

	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err = r.Cluster.Ask(ctx, func(ctx context.Context, d harness.Direct) error {
		chosen = d
		_, err := d.AlarmList(ctx) // it goes through raft, and changes nothing
		return err
	})
	return chosen, err
}

// call sends a request once, since a write that fails may have been applied.
func call[T any](ctx context.Context, r Router, send func(harness.Direct) (T, error)) (response T, err error) {
	if r.HoldFaults != nil {
		defer r.HoldFaults()()
	}
	d, err := r.choose(ctx)
	if err != nil {
		return response, err
	}
	return send(d)
}

// term returns the context for a stream. It ends when the leader changes.
func (r Router) term(ctx context.Context) context.Context {
	if !r.isReplicated() {
		return ctx
	}

	ctx, cancel := context.WithCancel(ctx)
	leader := r.leader()
	go func() {
		defer cancel()
		_ = run.PollUntil(ctx, pollInterval, func() bool { return r.leader() != leader }) // it fails only if ctx ends
	}()
	return ctx
}

func (r Router) leader() *harness.Member {
	for _, m := range r.Cluster.Members() {
		if m.Leads() {
			return m
		}
	}
	return nil
}
