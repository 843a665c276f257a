package scenarios_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/virtual"
)

// plainClient is etcd code without any defence against faults, except that it retries. It keeps a history of its own calls, so that a test
// can decide what a fault did to the client without the harness's rules.
type plainClient struct {
	shape string // "watcher", "registration" or "writer"

	world *harness.World // The client takes the times of its calls from this run.

	mu    sync.Mutex
	calls []plainCall
}

// plainCall is one request or stream of a plainClient.
type plainCall struct {
	endpoint, method string
	from, to         time.Duration
	err              error
}

// isTo reports whether the call went to a cluster. In virtual time, the host names of the members contain the name of their cluster.
func (c plainCall) isTo(cluster string) bool { return strings.Contains(c.endpoint, cluster) }

// execute runs the client through a scenario.
func (c *plainClient) execute(t *testing.T, seed uint64, s harness.Scenario) *harness.Result {
	body := s.Body
	s.Body = func(w *harness.World) {
		c.world = w
		body(w)
	}

	keys := map[string]string{"/shop/limit": "17"}
	if c.shape == "registration" {
		keys = nil
	}
	candidate := harness.NewClient(c.shape, c.run, harness.Keys(keys))
	candidate.Client = harness.RecommendedSettings
	return harness.Execute(t.Context(), virtual.New(t, seed), s, candidate, options(seed, s, candidate, ""))
}

func (c *plainClient) run(ctx context.Context, client *clientv3.Client) error {
	repeat := func(step func(context.Context, *clientv3.Client)) {
		for ; ctx.Err() == nil; pause(ctx, time.Second) {
			step(ctx, client)
		}
	}

	switch c.shape {
	case "watcher":
		repeat(c.watch)
	case "registration":
		repeat(c.register)
	case "writer":
		var writing sync.WaitGroup
		writing.Go(func() { repeat(c.write) })
		repeat(c.watch)
		writing.Wait()
	}
	return nil
}

// watch reads the keys, and follows them until its watch ends.
func (c *plainClient) watch(ctx context.Context, client *clientv3.Client) {
	var list *clientv3.GetResponse
	err := c.request(ctx, client, "Range", func(ctx context.Context) (err error) {
		list, err = client.Get(ctx, "/shop/", clientv3.WithPrefix())
		return err
	})
	if err != nil {
		return
	}

	_ = c.call(client, "Watch", func() (err error) {
		ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
		defer cancel()
		for response := range client.Watch(ctx, "/shop/", clientv3.WithPrefix(), clientv3.WithRev(list.Header.Revision+1)) {
			err = response.Err()
		}
		return err
	})
}

var errLeaseLost = errors.New("the lease is lost")

// register puts a key under a new lease, and renews that lease until it is lost.
func (c *plainClient) register(ctx context.Context, client *clientv3.Client) {
	var lease *clientv3.LeaseGrantResponse
	err := c.request(ctx, client, "LeaseGrant", func(ctx context.Context) (err error) {
		lease, err = client.Grant(ctx, 10)
		return err
	})
	if err != nil {
		return
	}
	defer c.request(context.WithoutCancel(ctx), client, "LeaseRevoke", func(ctx context.Context) error {
		_, err := client.Revoke(ctx, lease.ID)
		return err
	})

	err = c.request(ctx, client, "Put", func(ctx context.Context) error {
		_, err := client.Put(ctx, "/me", "", clientv3.WithLease(lease.ID))
		return err
	})
	if err != nil {
		return
	}

	_ = c.call(client, "LeaseKeepAlive", func() error {
		renewals, err := client.KeepAlive(ctx, lease.ID)
		if err != nil {
			return err
		}
		for range renewals {
		}
		if ctx.Err() != nil {
			return nil
		}
		return errLeaseLost
	})
}

func (c *plainClient) write(ctx context.Context, client *clientv3.Client) {
	_ = c.request(ctx, client, "Put", func(ctx context.Context) error {
		_, err := client.Put(ctx, "/status", "ok")
		return err
	})
}

// request runs send with a timeout of 1 s, and adds the call to the client's history.
func (c *plainClient) request(ctx context.Context, client *clientv3.Client, method string, send func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return c.call(client, method, func() error { return send(ctx) })
}

// call runs do, and adds the times and the error of that call to the client's history.
func (c *plainClient) call(client *clientv3.Client, method string, do func() error) error {
	if c.world == nil { // world is unset in the runs before a trial, which do not call the scenario's body.
		return do()
	}

	call := plainCall{endpoint: client.Endpoints()[0], method: method, from: c.world.Elapsed()}
	call.err = do()
	call.to = c.world.Elapsed()

	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls = append(c.calls, call)
	return call.err
}

// failures returns the errors of the client's calls of a method.
func (c *plainClient) failures(method string) (errs []error) {
	for _, call := range c.calls {
		if call.method == method && call.err != nil {
			errs = append(errs, call.err)
		}
	}
	return errs
}
