// Package snippets has the code that the command explain shows for the promises: a cache (Follow), a registration (Register), an
// election (Lead) and a lock (Lock). Run the first three under Retry. All need a client with keepalives. Follow does not keep the promise
// hung-leader.
package snippets

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// Start calls run in the background. stop cancels it, and waits for it to return.
func Start(ctx context.Context, run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		run(ctx)
	}()
	return func() {
		cancel()
		<-done
	}
}

// Retry repeats an attempt until ctx ends. Each attempt has a context of its own.
func Retry(ctx context.Context, attempt func(context.Context) error) {
	for ctx.Err() == nil {
		attemptCtx, cancel := context.WithCancel(ctx)
		err := attempt(attemptCtx)
		cancel() // ends its watches and renewals
		if err != nil && ctx.Err() == nil {
			slog.Warn("etcd: trying again", "error", err)
		}
		Pause(ctx, time.Second+rand.N(time.Second))
	}
}

// Pause sleeps. It returns false as soon as ctx ends.
func Pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// Do sends one request with a deadline.
func Do(ctx context.Context, c *clientv3.Client, op clientv3.Op) (clientv3.OpResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return c.Do(ctx, op)
}

// Cache is a copy of the keys under a prefix.
type Cache struct {
	mu     sync.Mutex
	values map[string]string
}

// Values returns a copy of the content.
func (c *Cache) Values() map[string]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.values)
}

// Replace swaps in a complete load.
func (c *Cache) Replace(values map[string]string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.values = values
}

// Apply applies all events of a response, in their order.
func (c *Cache) Apply(events []*clientv3.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range events {
		if e.Type == clientv3.EventTypeDelete {
			delete(c.values, string(e.Kv.Key))
		} else {
			c.values[string(e.Kv.Key)] = string(e.Kv.Value)
		}
	}
}

// Load reads a prefix, which is not empty, in pages. It also returns their revision.
func Load(ctx context.Context, c *clientv3.Client, prefix string) (map[string]string, int64, error) {
	values := map[string]string{}
	end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix))
	var revision int64
	for from := prefix; ; {
		get := clientv3.OpGet(from, end, clientv3.WithRev(revision), clientv3.WithLimit(500))
		response, err := Do(ctx, c, get)
		if err != nil {
			return nil, 0, err
		}

		page := response.Get()
		if revision == 0 {
			revision = page.Header.Revision
		}
		for _, kv := range page.Kvs {
			values[string(kv.Key)] = string(kv.Value)
			from = string(kv.Key) + "\x00"
		}
		if !page.More {
			return values, revision, nil
		}
	}
}

// Follow keeps a cache current. When it returns, pause and call it again.
func Follow(ctx context.Context, c *clientv3.Client, prefix string, cache *Cache) error {
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer cancel()
	values, revision, err := Load(ctx, c, prefix)
	if err != nil {
		return err
	}
	cache.Replace(values)

	for response := range c.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(revision+1)) {
		if err := response.Err(); err != nil {
			return err
		}
		cache.Apply(response.Events)
	}
	return errors.New("the watch has ended")
}

// Lease is a lease with its client.
type Lease struct {
	client    *clientv3.Client
	id        clientv3.LeaseID
	ttl       time.Duration
	requested time.Time
}

var errLost = errors.New("the key or its lease is lost")

// Grant returns a new lease.
func Grant(ctx context.Context, c *clientv3.Client, ttl time.Duration) (*Lease, error) {
	ctx, cancel := context.WithTimeout(ctx, ttl/2)
	defer cancel()
	requested := time.Now()
	response, err := c.Grant(ctx, int64(ttl.Seconds()))
	if err != nil {
		return nil, err
	}
	granted := time.Duration(response.TTL) * time.Second
	return &Lease{client: c, id: response.ID, ttl: granted, requested: requested}, nil
}

// Revoke deletes the keys that still have this lease, and no others. It works after ctx has ended.
func (l *Lease) Revoke(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	_, _ = l.client.Revoke(ctx, l.id) // if this fails, the lease expires
}

// Renew renews the lease once. It returns errLost if the key no longer has this lease.
func (l *Lease) Renew(ctx context.Context, key string) error {
	renewal, cancel := context.WithTimeout(ctx, l.ttl/5)
	defer cancel()
	_, err := l.client.KeepAliveOnce(renewal, l.id)
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return errLost
	}
	if err != nil {
		return err
	}

	check, cancel := context.WithTimeout(ctx, l.ttl/5)
	defer cancel()
	lease, err := l.client.TimeToLive(check, l.id, clientv3.WithAttachedKeys())
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(lease.Keys, func(attached []byte) bool { return string(attached) == key }) {
		return errLost
	}
	return nil
}

// Hold renews the lease of a key. It returns when the key is lost, or shortly before it can expire.
func (l *Lease) Hold(ctx context.Context, key string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	safe := l.ttl * 4 / 5 // the rest is for the work to stop
	expiry := time.AfterFunc(safe-time.Since(l.requested), func() { cancel(errLost) })
	defer expiry.Stop()

	for Pause(ctx, l.ttl/5) {
		sent := time.Now()
		err := l.Renew(ctx, key)
		if errors.Is(err, errLost) {
			return err
		}
		if err == nil {
			expiry.Reset(safe - time.Since(sent))
		}
	}
	return context.Cause(ctx)
}

// Register keeps a key under a new lease. When it returns, pause and call it again.
func Register(ctx context.Context, c *clientv3.Client, key, value string, ttl time.Duration) error {
	lease, err := Grant(ctx, c, ttl)
	if err != nil {
		return err
	}
	defer lease.Revoke(ctx)

	if _, err := Do(ctx, c, clientv3.OpPut(key, value, clientv3.WithLease(lease.id))); err != nil {
		return err
	}
	return lease.Hold(ctx, key)
}

// Acquire creates a key under a new lease, unless it exists. After an error, revoke the lease.
func (l *Lease) Acquire(ctx context.Context, key string) (won bool, err error) {
	ctx, cancel := context.WithDeadline(ctx, l.requested.Add(l.ttl/2))
	defer cancel()
	// Requests go to the members in turn, so if this one fails, a new call of Lead might send it
	// to the same member again.
	if won, err = l.create(ctx, key); err != nil {
		won, err = l.create(ctx, key)
	}
	return won, err
}

// create is one attempt of Acquire. It also wins if an earlier attempt was applied after all.
func (l *Lease) create(ctx context.Context, key string) (won bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, l.ttl/5)
	defer cancel()
	isFree := clientv3.Compare(clientv3.CreateRevision(key), "=", 0)
	put := clientv3.OpPut(key, "", clientv3.WithLease(l.id))
	response, err := l.client.Txn(ctx).If(isFree).Then(put).Else(clientv3.OpGet(key)).Commit()
	if err != nil {
		return false, err
	}
	if response.Succeeded {
		return true, nil
	}
	holder := response.Responses[0].GetResponseRange().Kvs[0]
	return holder.Lease == int64(l.id), nil
}

// Lead tries once to win, and then works while it holds the key. work must run until its context
// ends. When Lead returns, pause and call it again.
func Lead(ctx context.Context, c *clientv3.Client, key string, ttl time.Duration, work func(context.Context)) error {
	holder, err := Do(ctx, c, clientv3.OpGet(key))
	if err != nil || holder.Get().Count > 0 {
		return err
	}

	lease, err := Grant(ctx, c, ttl)
	if err != nil {
		return err
	}
	defer lease.Revoke(ctx)
	if won, err := lease.Acquire(ctx, key); !won {
		return err
	}

	stop := Start(ctx, work)
	defer stop() // waits for the work, before the lease is revoked
	return lease.Hold(ctx, key)
}

// Lock blocks until it holds the key. Do the work with held, which ends before the lease can
// expire. Call unlock when the work has stopped, also if held has ended.
func Lock(ctx context.Context, c *clientv3.Client, key string, ttl time.Duration) (held context.Context, unlock func(), err error) {
	terms := make(chan context.Context, 1)
	unlock = Start(context.WithoutCancel(ctx), func(wanted context.Context) {
		work := func(term context.Context) {
			terms <- term
			<-wanted.Done()
		}
		Retry(wanted, func(ctx context.Context) error { return Lead(ctx, c, key, ttl, work) })
	})

	select {
	case held = <-terms:
		return held, unlock, nil
	case <-ctx.Done():
		unlock()
		return nil, nil, ctx.Err()
	}
}

// Campaign is Election.Campaign, but fails if its own key has gone while it waited.
func Campaign(ctx context.Context, c *clientv3.Client, e *concurrency.Election, value string) error {
	if err := e.Campaign(ctx, value); err != nil {
		return err
	}

	response, err := c.Get(ctx, e.Key())
	if err != nil {
		return err
	}
	if len(response.Kvs) == 0 || response.Kvs[0].CreateRevision != e.Rev() {
		return concurrency.ErrSessionExpired
	}
	return nil
}
