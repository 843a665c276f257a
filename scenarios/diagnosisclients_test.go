package scenarios_test

import (
	"context"
	"maps"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/lock"
	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/harness"
)

// watcher is a plain client that reads its keys and then watches them, or polls them if polls is set. Each other field turns on a bug.
type watcher struct {
	polls bool

	noKeepalive, anyLeader, neverReopens, neverRereads, fromFirstRead bool
	ignoresDeletes, merges, keepsValues, serializable, noTimeout      bool
}

func (w watcher) candidate() harness.Candidate {
	mirror := harness.Mirror{Follow: w.follow, Client: clientv3Defaults}
	if !w.noKeepalive {
		mirror.Client = setKeepalive
	}
	return harness.NewCandidate("watcher", mirror.New, services.Workload())
}

func setKeepalive(c *clientv3.Config) {
	c.DialKeepAliveTime, c.DialKeepAliveTimeout = 10*time.Second, 3*time.Second
}

func (w watcher) follow(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
	workload, keys := services.Workload(), map[string]string{}
	prefix, show := workload.Prefixes[0], func() { publish(harness.View{Facts: workload.Facts(keys)}) }
	var revision int64
	for read := true; ctx.Err() == nil; pause(ctx, 250*time.Millisecond) {
		if read {
			response, err := w.read(ctx, client, prefix)
			if err != nil {
				continue
			}
			old := maps.Clone(keys)
			if !w.merges {
				clear(keys)
			}
			for _, kv := range response.Kvs {
				keys[string(kv.Key)] = string(kv.Value)
				if value, known := old[string(kv.Key)]; known && w.keepsValues {
					keys[string(kv.Key)] = value
				}
			}
			revision, read = response.Header.Revision, w.polls
			show()
		}
		if w.polls {
			continue
		}
		watching := clientv3.WithRequireLeader(ctx)
		if w.anyLeader {
			watching = ctx
		}
		start := revision
		for response := range client.Watch(watching, prefix, clientv3.WithPrefix(), clientv3.WithRev(start)) {
			read = response.CompactRevision > 0 && !w.neverRereads
			for _, e := range response.Events {
				if e.Kv.ModRevision == start {
					continue
				}
				if e.Type == clientv3.EventTypePut {
					keys[string(e.Kv.Key)] = string(e.Kv.Value)
				} else if !w.ignoresDeletes {
					delete(keys, string(e.Kv.Key))
				}
				if !w.fromFirstRead {
					revision = e.Kv.ModRevision
				}
				show()
			}
		}
		if w.neverReopens {
			<-ctx.Done()
		}
	}
	return nil
}

func (w watcher) read(ctx context.Context, client *clientv3.Client, prefix string) (*clientv3.GetResponse, error) {
	options, timeout := []clientv3.OpOption{clientv3.WithPrefix()}, 500*time.Millisecond
	if w.serializable {
		options = append(options, clientv3.WithSerializable())
	}
	if w.noTimeout {
		timeout = time.Hour
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return client.Get(ctx, prefix, options...)
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// registrar is a client that keeps a key under a lease. Each field turns on a bug.
type registrar struct{ nanoseconds, stopsAtError bool }

func (r registrar) candidate() harness.Candidate {
	return harness.NewClient("registrar", r.run, harness.Keys(nil))
}

func (r registrar) run(ctx context.Context, client *clientv3.Client) error {
	ttl := int64(10)
	if r.nanoseconds {
		ttl = int64(5 * time.Second)
	}
	lease, err := client.Grant(ctx, ttl)
	if err != nil {
		return err
	}
	defer client.Revoke(context.WithoutCancel(ctx), lease.ID)
	if _, err = client.Put(ctx, "/registered", "yes", clientv3.WithLease(lease.ID)); err != nil {
		return err
	}
	for ; ctx.Err() == nil && (err == nil || !r.stopsAtError); pause(ctx, 500*time.Millisecond) {
		renewing, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		_, err = client.KeepAliveOnce(renewing, lease.ID)
		cancel()
	}
	<-ctx.Done()
	return nil
}

// locker returns a client that tries to take a lock with a transaction. If checks is false, the client has a bug: it claims the lock even
// if the transaction's comparison failed.
func locker(checks bool) harness.Candidate {
	own := func(ctx context.Context, client *clientv3.Client, target harness.Lock, owns func(bool)) error {
		lease, err := client.Grant(ctx, 60)
		if err != nil {
			return err
		}
		defer client.Revoke(context.WithoutCancel(ctx), lease.ID)
		key := target.Prefix + "holder"
		resp, err := client.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(key), "=", 0)).
			Then(clientv3.OpPut(key, "", clientv3.WithLease(lease.ID))).Commit()
		if err != nil || checks && !resp.Succeeded {
			return err
		}
		owns(true)
		defer owns(false)
		renewals, err := client.KeepAlive(ctx, lease.ID)
		for range renewals {
		}
		return err
	}
	return harness.NewOwner("locker", harness.Mirror{Own: own, Client: setKeepalive}, lock.Workload())
}
