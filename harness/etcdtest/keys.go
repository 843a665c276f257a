package etcdtest

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/internal/format"
)

// Put writes a key exactly once, even if it has to retry, or the key already has the value. It bypasses the faults on clients, and waits
// for an election to finish. When a caller of [Cluster.Race] calls it, Explore orders it like that caller's other requests.
func (c *Cluster) Put(key, value string) {
	c.fixture.t.Helper()
	c.passPoint("Put", key)
	c.fixture.awaitTurn(&pb.PutRequest{Key: []byte(key)})

	// An attempt that has timed out may still be applied later. So each attempt is conditional on the key's ModRevision, which lets at most
	// one of them succeed. The revision is read first, because an equal value shows that an attempt was applied only if it is newer.
	var revision int64
	c.request("put", key, func(ctx context.Context, d harness.Direct) error {
		response, err := d.Get(ctx, key)
		if err == nil && len(response.Kvs) > 0 {
			revision = response.Kvs[0].ModRevision
		}
		return err
	})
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
			uncertain = false // the earlier attempts compare with a revision that is gone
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

// List returns the keys that have the given prefix, mapped to their current values. The keys include the prefix, and the map is never nil.
// Like Put, it bypasses the faults.
func (c *Cluster) List(prefix string) map[string]string {
	c.fixture.t.Helper()
	list := clientv3.OpGet(prefix, clientv3.WithPrefix())
	c.fixture.awaitTurn(&pb.RangeRequest{Key: list.KeyBytes(), RangeEnd: list.RangeBytes()})

	values := map[string]string{}
	c.request("list", string(list.KeyBytes()), func(ctx context.Context, d harness.Direct) error {
		response, err := d.Do(ctx, list)
		if err != nil {
			return err
		}
		for _, kv := range response.Get().Kvs {
			values[string(kv.Key)] = string(kv.Value)
		}
		return nil
	})
	return values
}

// Delete deletes a key once, if it exists. Like Put, it bypasses the faults.
func (c *Cluster) Delete(key string) {
	c.fixture.t.Helper()
	c.passPoint("Delete", key)
	c.fixture.awaitTurn(&pb.DeleteRangeRequest{Key: []byte(key)})

	// An attempt that has timed out may still be applied later. So each attempt is conditional on the key's CreateRevision, and cannot
	// delete a key that has been created again.
	var created int64
	c.request("delete", key, func(ctx context.Context, d harness.Direct) error {
		if created == 0 {
			response, err := d.Get(ctx, key)
			if err != nil || len(response.Kvs) == 0 {
				return err
			}
			created = response.Kvs[0].CreateRevision
		}
		same := clientv3.Compare(clientv3.CreateRevision(key), "=", created)
		_, err := d.Txn(ctx).If(same).Then(clientv3.OpDelete(key)).Commit()
		return err
	})
	c.fixture.world.Note("the test deleted %s in %s", format.Value(key), c.cluster)
}

// request calls attempt on one member after another until it succeeds. It ends the test if that takes more than a minute, unless a fault of
// Chaos was the reason.
func (c *Cluster) request(verb, key string, attempt func(context.Context, harness.Direct) error) {
	c.fixture.t.Helper()
	if key == "" {
		c.fixture.t.Fatalf("etcdtest: %s: the key is empty, and etcd needs at least one byte", verb)
	}
	for {
		began := time.Now()
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		err := c.cluster.Do(ctx, attempt)
		cancel()
		if err == nil {
			return
		}
		// Keep trying if Chaos had an outage or a delay meanwhile, because a failing check of Always can prolong an outage beyond a minute.
		if time.Since(began) < patience || !c.fixture.chaos.DisturbedSince(began) {
			c.fixture.t.Fatalf("etcdtest: %s %s failed for %v: %v", verb, format.Value(key), patience, err)
		}
	}
}
