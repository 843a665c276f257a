package scenarios_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
)

// timedClient is a client whose timers and keys a test chooses. It shares no code and no timing with the built-in clients.
type timedClient struct {
	workload *harness.Workload
	prefixes []string // The client opens one watch for each prefix.
	kinds    []string // the kinds of view entries under the prefixes

	declared   harness.ManagerTiming
	idleTimer  time.Duration // the real idle timeout, or zero if the timer never fires
	plainError bool          // The client's idle error lacks the method IdleTimeout.
	hidesError bool          // The client never reports an error in its view.
	sameError  bool          // The client reports the same error value for each idle timeout.
	laterTimer time.Duration // If set, laterTimer replaces idleTimer after the first timeout.
	writeEvery time.Duration // If set, the client writes this often to a key that it watches.
	// If untimedPrefix is one of the prefixes, the watch on that prefix has no idle timer.
	untimedPrefix string

	keepsWatch  bool // The client reports an idle timeout without ending its watch.
	firesOnce   bool // With keepsWatch, the client never restarts its timer after a timeout.
	clearsError bool // Any watch response clears the error in the client's view.
	// repeatTimer is the time between two reports of an idle timeout while a kept watch stays silent. If it is zero, idleTimer is used.
	repeatTimer time.Duration

	// Sending endpoints on move makes the client reconnect to those endpoints. The scenario's body creates the channel.
	move chan []string
}

var errNoProgress = errors.New("no progress")

type idleError struct {
	error
	timeout time.Duration
}

func (e idleError) IdleTimeout() time.Duration { return e.timeout }
func (e idleError) Unwrap() error              { return e.error }

func (c *timedClient) candidate() harness.Candidate {
	candidate := harness.NewCandidate("timed", harness.Mirror{FollowTarget: c.follow}.New, c.workload)
	candidate.Kinds = c.kinds
	candidate.Timing = func(harness.ManagerTiming) harness.ManagerTiming { return c.declared }
	return candidate
}

func (c *timedClient) follow(ctx context.Context, target harness.Target, publish func(harness.View)) error {
	cache := &keyCache{workload: c.workload, publish: publish, keys: map[string]string{}}
	config := target.Config()
	config.DialKeepAliveTime = 10 * time.Second
	config.DialKeepAliveTimeout = 3 * time.Second

	for ctx.Err() == nil {
		client, err := clientv3.New(config)
		if err != nil {
			return err
		}
		var running sync.WaitGroup
		running.Go(func() { c.write(client) })
		for _, prefix := range c.prefixes {
			running.Go(func() {
				for timer := c.idleTimer; client.Ctx().Err() == nil; {
					err := c.watch(client, prefix, cache, timer)
					if errors.Is(err, errNoProgress) {
						timer = cmp.Or(c.laterTimer, timer)
					}
					if !c.hidesError {
						cache.update(func() { cache.err = err })
					}
				}
			})
		}

		select {
		case config.Endpoints = <-c.move:
		case <-ctx.Done():
		}
		_ = client.Close()
		running.Wait()
	}
	return nil
}

func (c *timedClient) write(client *clientv3.Client) {
	for tick := time.Tick(c.writeEvery); ; {
		select {
		case <-tick:
			_, _ = client.Put(client.Ctx(), c.prefixes[0]+"heartbeat", "")
		case <-client.Ctx().Done():
			return
		}
	}
}

// watch reads a prefix and follows it, until the watch ends or is idle.
func (c *timedClient) watch(client *clientv3.Client, prefix string, cache *keyCache, timer time.Duration) error {
	ctx := client.Ctx()
	all, err := client.Get(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return err
	}
	cache.update(func() {
		maps.DeleteFunc(cache.keys, func(key, _ string) bool { return strings.HasPrefix(key, prefix) })
		for _, kv := range all.Kvs {
			cache.keys[string(kv.Key)] = string(kv.Value)
		}
	})

	watcher := clientv3.NewWatcher(client)
	defer watcher.Close()
	// etcd answers no progress request on a watch that starts at the next revision.
	responses := watcher.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(all.Header.Revision))
	progress := time.Tick(c.declared.ProgressInterval)
	idle := time.Tick(timer)
	if prefix == c.untimedPrefix {
		idle = nil
	}
	for {
		select {
		case response, open := <-responses:
			if !open {
				return errors.New("watch closed")
			}
			if idle != nil {
				idle = time.Tick(timer)
			}
			if c.clearsError {
				cache.update(func() { cache.err = nil })
			}
			cache.apply(response.Events)
		case <-progress:
			_ = watcher.RequestProgress(ctx)
		case <-idle:
			err := c.timeoutError(prefix)
			if !c.keepsWatch {
				return err
			}
			cache.update(func() { cache.err = err })
			idle = time.Tick(cmp.Or(c.repeatTimer, timer))
			if c.firesOnce {
				idle = nil
			}
		}
	}
}

func (c *timedClient) timeoutError(prefix string) error {
	if c.sameError {
		return idleError{errNoProgress, c.declared.IdleTimeout}
	}
	err := fmt.Errorf("%w on %s", errNoProgress, prefix)
	if c.plainError {
		return err
	}
	return &idleError{err, c.declared.IdleTimeout}
}

// keyCache holds a client's keys, and publishes each change.
type keyCache struct {
	workload *harness.Workload
	publish  func(harness.View)

	mu   sync.Mutex
	keys map[string]string
	err  error
}

func (c *keyCache) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
	c.publish(harness.View{Facts: c.workload.Facts(c.keys), Err: c.err})
}

func (c *keyCache) apply(events []*clientv3.Event) {
	c.update(func() {
		for _, e := range events {
			if e.Type == clientv3.EventTypeDelete {
				delete(c.keys, string(e.Kv.Key))
			} else {
				c.keys[string(e.Kv.Key)] = string(e.Kv.Value)
			}
		}
	})
}
