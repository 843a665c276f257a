// Package direct implements the client of etcdtest's Cluster.DirectClient, which a test uses for its setup and assertions. The client
// bypasses the simulated network and its faults, and switches to another member when one dies or hangs. Begin with [Router.Client].
package direct

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

const (
	// patience is how long a request waits for a member that works.
	patience = time.Minute
	// pollInterval is how often a stream checks whether the leader has changed.
	pollInterval = 100 * time.Millisecond
)

// Router chooses a member for each request.
type Router struct {
	Cluster *harness.Cluster
	// HoldFaults keeps faults from beginning until release is called. It may be nil.
	HoldFaults func() (release func())
}

// Client returns a new client. Its KV, Lease and Watcher choose a working member for each request. Its Cluster, Auth and Maintenance always
// use the member that works at the time of this call.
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

// choose returns a client for a member that can commit, and waits up to a minute for one. In a cluster of one member, it returns that
// member unchecked.
func (r Router) choose(ctx context.Context) (chosen harness.Direct, err error) {
	if !r.isReplicated() {
		return r.Cluster.Members()[0].Direct()
	}

	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err = r.Cluster.Do(ctx, func(ctx context.Context, d harness.Direct) error {
		chosen = d
		// AlarmList goes through raft and changes nothing, so it is a harmless test that the member can commit.
		_, err := d.AlarmList(ctx)
		return err
	})
	return chosen, err
}

// call sends a request through a working member. It does not retry, because a write that has failed may still have been applied.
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

// term returns a context for a stream, which is cancelled when the leader changes.
func (r Router) term(ctx context.Context) context.Context {
	if !r.isReplicated() {
		return ctx
	}

	ctx, cancel := context.WithCancel(ctx)
	leader := r.leader()
	go func() {
		defer cancel()
		_ = runstate.PollUntil(ctx, pollInterval, func() bool { return r.leader() != leader }) // an error only means that ctx has ended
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
