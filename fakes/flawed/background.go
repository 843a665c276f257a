package flawed

import (
	"context"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// These background tasks use a cluster's client alongside the main watch, until ctx ends.

// recreateLoop waits half a minute, then keeps creating an extra watch and discarding it as broken, as PD did (tikv/pd #7351).
func recreateLoop(ctx context.Context, c *cluster, client *clientv3.Client) {
	s := c.manager.setup
	pauseFor(ctx, 30*time.Second)
	for ctx.Err() == nil {
		watchCtx, cancel := context.WithCancel(ctx)
		<-client.Watch(watchCtx, s.Workload.Prefixes[0], clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		cancel()
		pauseFor(ctx, s.Timing.Heartbeat)
	}
}

// retryStorm checks the members in turn with a short timeout. It retries an unresponsive member immediately, over a new connection, until
// it answers.
func retryStorm(ctx context.Context, c *cluster, client *clientv3.Client) {
	s := c.manager.setup
	for i := 0; ctx.Err() == nil; i++ {
		endpoint := client.Endpoints()[i%len(client.Endpoints())]
		for ctx.Err() == nil {
			attempt, cancel := context.WithTimeout(ctx, s.Timing.Heartbeat/4)
			_, err := client.Status(attempt, endpoint)
			cancel()
			if err == nil {
				break
			}
		}
		pauseFor(ctx, s.Timing.IdleTimeout)
	}
}

// leakWatchPerTerm opens a new watch on every leader change, and leaks the previous one.
func leakWatchPerTerm(ctx context.Context, c *cluster, client *clientv3.Client) {
	s := c.manager.setup
	var term uint64
	for ctx.Err() == nil {
		attempt, cancel := context.WithTimeout(ctx, s.Timing.RequestTimeout)
		resp, err := client.Get(attempt, s.Workload.Prefixes[0], clientv3.WithLimit(1), clientv3.WithKeysOnly())
		cancel()
		if err == nil && resp.Header.RaftTerm > term {
			term = resp.Header.RaftTerm
			client.Watch(ctx, s.Workload.Prefixes[0], clientv3.WithPrefix())
		}
		pauseFor(ctx, s.Timing.RequestTimeout)
	}
}

// leakWatches opens one more watch at each interval, and never closes any.
func leakWatches(ctx context.Context, c *cluster, client *clientv3.Client) {
	for s := c.manager.setup; ctx.Err() == nil; pauseFor(ctx, s.Timing.RequestTimeout) {
		client.Watch(ctx, s.Workload.Prefixes[0], clientv3.WithPrefix())
	}
}

// readThroughFirstClient reads a key at intervals, through the first client that the manager ever had for the cluster.
func readThroughFirstClient(ctx context.Context, c *cluster, client *clientv3.Client) {
	first, _ := c.manager.firstClients.LoadOrStore(c.target.Cluster, client)
	for s := c.manager.setup; ctx.Err() == nil; pauseFor(ctx, s.Timing.IdleTimeout) {
		answers(ctx, c, first.(*clientv3.Client))
	}
}

// reconnectWithoutContext reads from a cluster at intervals. If a cluster that has answered before stops answering, it retries until the
// cluster is back, even after ctx has ended.
func reconnectWithoutContext(ctx context.Context, c *cluster, client *clientv3.Client) {
	hasAnswered := false
	for s := c.manager.setup; ctx.Err() == nil; pauseFor(ctx, s.Timing.RequestTimeout) {
		if answers(ctx, c, client) {
			hasAnswered = true
			continue
		}

		retries := hasAnswered && ctx.Err() == nil
		for retries && !answers(context.Background(), c, client) {
			time.Sleep(s.Timing.RequestTimeout)
		}
	}
}

// answers reports whether a read succeeds in time.
func answers(ctx context.Context, c *cluster, client *clientv3.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, c.manager.setup.Timing.RequestTimeout)
	defer cancel()
	_, err := client.Get(ctx, "/metrics/owner")
	return err == nil
}

// watchWithoutKeepalive opens an extra watch on a default client. Without keepalive, it waits forever on a dead connection (etcd #8980).
func watchWithoutKeepalive(ctx context.Context, c *cluster, _ *clientv3.Client) {
	config := c.target.Config()
	config.Context = ctx
	client, err := clientv3.New(config)
	if err != nil {
		return
	}
	defer client.Close()
	client.Watch(ctx, c.manager.setup.Workload.Prefixes[0], clientv3.WithPrefix())
	<-ctx.Done()
}

// moveToNewMember points the client at the newest member only.
func moveToNewMember(ctx context.Context, c *cluster, client *clientv3.Client) {
	c.eachNewMember(ctx, client, func(endpoint string) { client.SetEndpoints(endpoint) })
}

// restartForNewMember discards and rereads the cluster's state whenever a member joins.
func restartForNewMember(ctx context.Context, c *cluster, client *clientv3.Client) {
	prefixes := c.traits.watchedPrefixes(c.manager.setup.Workload)
	c.eachNewMember(ctx, client, func(string) {
		for _, prefix := range prefixes {
			c.state.forget(prefix)
		}
		pauseFor(ctx, 2*c.manager.setup.Timing.Heartbeat) // simulate the time that new connections would take
		for _, prefix := range prefixes {
			if resp, err := client.Get(ctx, prefix, clientv3.WithPrefix()); err == nil {
				c.state.replace(prefix, resp)
			}
		}
	})
}

// eachNewMember calls f with the endpoint of each new member in the member list.
func (c *cluster) eachNewMember(ctx context.Context, client *clientv3.Client, f func(endpoint string)) {
	every, known := c.manager.setup.Timing.RequestTimeout, slices.Clone(c.target.Endpoints)
	for ; ctx.Err() == nil; pauseFor(ctx, every) {
		attempt, cancel := context.WithTimeout(ctx, every)
		list, err := client.MemberList(attempt)
		cancel()
		if err != nil {
			continue
		}
		for _, m := range list.Members {
			if len(m.ClientURLs) > 0 && !slices.Contains(known, m.ClientURLs[0]) {
				known = append(known, m.ClientURLs[0])
				f(m.ClientURLs[0])
			}
		}
	}
}

// deleteOwnKey deletes the manager's own key once ctx has ended, through every member at once. It assumes that a deletion that has timed
// out was not applied, although etcd may still apply it after the manager has registered again.
func deleteOwnKey(ctx context.Context, c *cluster, _ *clientv3.Client) {
	<-ctx.Done()
	ctx, cancel := context.WithTimeout(context.Background(), c.traits.request)
	defer cancel()
	var deleting sync.WaitGroup
	for _, m := range c.members {
		deleting.Go(func() {
			if client, err := m.etcdClient(ctx); err == nil {
				_, _ = client.Delete(ctx, c.manager.ownKey())
			}
		})
	}
	deleting.Wait()
}
