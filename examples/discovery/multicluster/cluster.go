package multicluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

const (
	requestTimeout = 5 * time.Second  // for a login, a read of all keys, or the creation of a watch; raise it for a large prefix
	redialCap      = 3 * time.Second  // the longest pause between two dials, instead of gRPC's two minutes
	firstBackoff   = 2 * time.Second  // the longest pause after a first error; it doubles with each further error
	backoffCap     = 10 * time.Second // the longest pause after any error
	stableAfter    = 30 * time.Second // an attempt that lasts this long has worked, so its error counts as a first error
)

// Snapshot is the last known state of a cluster. Callers share Values, and must not modify it.
type Snapshot struct {
	Values   map[string]string
	Revision int64 // zero until the first read
	Err      error // why the last attempt ended; nil once a read has succeeded again
}

// cluster follows one cluster with one config.
type cluster struct {
	prefix   string
	config   clientv3.Config
	stop     context.CancelFunc
	snapshot atomic.Pointer[Snapshot]

	// Only run uses these fields.
	backoff      time.Duration // the upper limit of the last pause
	attemptBegan time.Time     // when the last pause ended
}

// run keeps the snapshot up to date until ctx ends.
func (c *cluster) run(ctx context.Context) {
	for ctx.Err() == nil {
		client, err := connect(ctx, c.config)
		if err != nil {
			c.pauseAfter(ctx, fmt.Errorf("connect: %w", err))
			continue
		}
		for ctx.Err() == nil {
			err := c.follow(ctx, client)
			c.pauseAfter(ctx, err)
		}
		_ = client.Close()
	}
}

// pauseAfter publishes err beside the last known keys, and then waits. The pause is random, so that clients do not all retry at once.
func (c *cluster) pauseAfter(ctx context.Context, err error) {
	last := c.snapshot.Load()
	c.snapshot.Store(&Snapshot{Values: last.Values, Revision: last.Revision, Err: err})
	// A successful read does not reset the backoff. Otherwise a watch that always fails would repeat the read of all keys at full speed.
	if time.Since(c.attemptBegan) >= stableAfter {
		c.backoff = 0
	}
	c.backoff = min(max(2*c.backoff, firstBackoff), backoffCap)
	select {
	case <-time.After(c.backoff/2 + rand.N(c.backoff/2)):
	case <-ctx.Done():
	}
	c.attemptBegan = time.Now()
}

// connect creates a client. With a password it also logs in, and so fails while the cluster is unreachable.
func connect(ctx context.Context, config clientv3.Config) (*clientv3.Client, error) {
	redial := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: 20 * time.Second}
	redial.Backoff.MaxDelay = redialCap
	config.DialOptions = append(slices.Clone(config.DialOptions), grpc.WithConnectParams(redial))
	config.DialKeepAliveTime = 10 * time.Second
	config.DialKeepAliveTimeout = 3 * time.Second
	config.DialTimeout = requestTimeout
	config.Context = ctx
	return clientv3.New(config)
}

// follow reads all keys, and then watches them until the watch ends. Each call begins with a read, so a compaction needs no special case.
func (c *cluster) follow(ctx context.Context, client *clientv3.Client) error {
	ctx = clientv3.WithRequireLeader(ctx)
	readCtx, cancelRead := context.WithTimeout(ctx, requestTimeout)
	defer cancelRead()
	read, err := client.Get(readCtx, c.prefix, clientv3.WithPrefix())
	if err != nil {
		return fmt.Errorf("read %s: %w", c.prefix, err)
	}
	values := map[string]string{}
	for _, kv := range read.Kvs {
		values[string(kv.Key)] = string(kv.Value)
	}
	c.snapshot.Store(&Snapshot{Values: values, Revision: read.Header.Revision})

	err = c.watch(ctx, client)
	// gRPC uses the members in turn. If two are reachable, every read could go to the healthy member, and every watch to the member that
	// has no leader. A second watch goes to the next member.
	if errors.Is(err, rpctypes.ErrNoLeader) {
		err = c.watch(ctx, client)
	}
	return err
}

// watch applies the changes after the snapshot's revision, until the watch ends.
func (c *cluster) watch(ctx context.Context, client *clientv3.Client) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	last := c.snapshot.Load()
	values, revision := maps.Clone(last.Values), last.Revision

	watcher := clientv3.NewWatcher(client) // its new stream uses the current auth token, and may go to another member
	defer watcher.Close()
	deadline := time.AfterFunc(requestTimeout, cancel) // Watch blocks until a member has created the watch
	watch := watcher.Watch(ctx, c.prefix, clientv3.WithPrefix(), clientv3.WithRev(revision+1))
	deadline.Stop()
	for response := range watch {
		if err := response.Err(); err != nil {
			return fmt.Errorf("watch %s: %w", c.prefix, err)
		}
		for _, event := range response.Events {
			if event.Type == clientv3.EventTypeDelete {
				delete(values, string(event.Kv.Key))
			} else {
				values[string(event.Kv.Key)] = string(event.Kv.Value)
			}
			revision = event.Kv.ModRevision // the header's revision is ahead while a watch catches up
		}
		c.snapshot.Store(&Snapshot{Values: maps.Clone(values), Revision: revision})
	}
	return errors.New("the watch has ended")
}
