package etcdtest

import (
	"context"
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/internal/format"
)

// patience is how long a method of Cluster waits for a leader, a watch or a response.
const patience = time.Minute

// Cluster is a test's etcd cluster. A method that cannot do what it should ends the test, as t.Fatal does, after waiting for a minute at
// most.
type Cluster struct {
	fixture *fixture
	cluster *harness.Cluster
	proxy   func(member string) (url string, err error) // nil in virtual time
}

// Endpoints returns the client URLs of the given members, or of all.
func (c *Cluster) Endpoints(members ...*harness.Member) []string {
	c.fixture.t.Helper()
	if len(members) == 0 {
		members = c.cluster.Members()
	}
	var endpoints []string
	for _, m := range members {
		endpoint, err := c.endpoint(m)
		c.fixture.must(err)
		endpoints = append(endpoints, endpoint)
	}
	return endpoints
}

func (c *Cluster) endpoint(m *harness.Member) (string, error) {
	switch {
	case m.Cluster() != c.cluster:
		return "", fmt.Errorf("%s is no member of this cluster: ask its own cluster for its endpoint", m)
	case c.proxy != nil:
		return c.proxy(m.Name())
	}
	return m.Endpoint(), nil
}

// Client returns a new client of the given members, or of all. It has clientv3's defaults, and the test need not close it.
func (c *Cluster) Client(members ...*harness.Member) *clientv3.Client {
	c.fixture.t.Helper()
	return c.fixture.newClient(c.Endpoints(members...)...)
}

// Cluster returns the cluster as package fault takes it: fault.LoseLease(etcd.Cluster()). Its methods Members and Followers list members.
func (c *Cluster) Cluster() *harness.Cluster { return c.cluster }

// Leader waits until a majority follows one member, and returns it.
func (c *Cluster) Leader() *harness.Member {
	c.fixture.t.Helper()
	return c.awaitMember("leads", (*harness.Member).Leads)
}

// Watched waits until a member serves a watch, and returns it. Of several, it returns the one with the oldest watch.
func (c *Cluster) Watched() *harness.Member {
	c.fixture.t.Helper()
	return c.awaitMember("serves a watch", func(m *harness.Member) bool {
		r := c.fixture.world.Snapshot()
		open := r.WatchesAt(c.cluster.Name(), r.End)
		return len(open) > 0 && open[0].Member == m.Name()
	})
}

func (c *Cluster) awaitMember(what string, matches func(*harness.Member) bool) (found *harness.Member) {
	c.fixture.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	find := func() bool {
		members := c.cluster.Members()
		if i := slices.IndexFunc(members, matches); i >= 0 {
			found = members[i]
		}
		return found != nil
	}
	if !find() && run.PollUntil(ctx, 10*time.Millisecond, find) != nil {
		c.fixture.t.Fatalf("etcdtest: no member of %s %s after %v", c.cluster, what, patience)
	}
	return found
}

// Inject blocks until a fault is in force. It lasts until heal is called or the test ends. For a fault that names a client, all clients of
// the test are client 1. Moving the leadership to the leader does nothing.
//
// A fault on one request waits for that request. HoldWrite then holds the write until heal, and ChangeAfterRead the response to the read,
// so that the test can change keys in between.
func (c *Cluster) Inject(f harness.Fault) (heal func()) {
	fixture := c.fixture
	fixture.t.Helper()
	successor := c.successor(f)
	if successor != nil && successor.Leads() {
		return func() {}
	}

	fixture.awaitTurn(nil)
	end, err := fixture.world.BeginFault(f)
	if err != nil {
		fixture.t.Fatalf("etcdtest: %s: %v", f, err)
	}
	if successor != nil {
		c.awaitMember("leads", func(*harness.Member) bool {
			r := fixture.world.Snapshot()
			return r.LeaderAt(successor.Cluster().Name(), r.End) == successor.Name()
		})
	}

	fixture.mu.Lock()
	defer fixture.mu.Unlock()
	fixture.heals = append(fixture.heals, end)
	return func() {
		fixture.t.Helper()
		fixture.awaitTurn(nil)
		fixture.must(end())
	}
}

// successor returns the member that a fault moves the leadership to, once there is a leader. It returns nil for other faults.
func (c *Cluster) successor(f harness.Fault) *harness.Member {
	c.fixture.t.Helper()
	move, ok := f.(fault.Fault)
	if !ok || move.Name() != "MoveLeader" {
		return nil
	}
	c.Leader()
	ref, _ := move.Member()
	m, err := c.fixture.world.Resolve(ref)
	c.fixture.must(err)
	return m
}

// Put writes a key once. It bypasses the faults on clients, and waits out an election. In a caller of Race, it is a step.
func (c *Cluster) Put(key, value string) {
	c.fixture.t.Helper()
	c.fixture.awaitTurn(&pb.PutRequest{Key: []byte(key)})

	// An attempt that times out may be applied at any time, so each one is valid only for the revision that the key had.
	revision := int64(0)
	uncertain := false
	c.request("put", key, func(ctx context.Context, d harness.Direct) error {
		for {
			unchanged := clientv3.Compare(clientv3.ModRevision(key), "=", revision)
			response, err := d.Txn(ctx).If(unchanged).Then(clientv3.OpPut(key, value)).Else(clientv3.OpGet(key)).Commit()
			if err != nil {
				uncertain = true
				return err
			}
			if response.Succeeded {
				return nil
			}

			revision = 0
			for _, kv := range response.Responses[0].GetResponseRange().GetKvs() {
				if uncertain && string(kv.Value) == value {
					return nil
				}
				revision = kv.ModRevision
			}
		}
	})
	c.fixture.world.Note("the test put %s in %s", format.Value(key), c.cluster)
}

// Get returns the current value of a key, or "" if there is none. Like Put, it bypasses the faults.
func (c *Cluster) Get(key string) (value string) {
	c.fixture.t.Helper()
	c.fixture.awaitTurn(&pb.RangeRequest{Key: []byte(key)})
	c.request("get", key, func(ctx context.Context, d harness.Direct) error {
		response, err := d.Get(ctx, key)
		if err == nil && len(response.Kvs) > 0 {
			value = string(response.Kvs[0].Value)
		}
		return err
	})
	return value
}

// request repeats an attempt, on one member after another, until it succeeds.
func (c *Cluster) request(verb, key string, attempt func(context.Context, harness.Direct) error) {
	c.fixture.t.Helper()
	if key == "" {
		c.fixture.t.Fatalf("etcdtest: %s: the key is empty, and etcd needs at least one byte", verb)
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := c.cluster.Ask(ctx, attempt); err != nil {
		c.fixture.t.Fatalf("etcdtest: %s %s failed for %v: %v", verb, format.Value(key), patience, err)
	}
}

// StartAnother starts another cluster of the same size, on the same clock and timeline. The first one is called alpha.
func (c *Cluster) StartAnother(name string) *Cluster {
	c.fixture.t.Helper()
	return c.fixture.startCluster(name)
}
