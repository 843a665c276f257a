package cluster

import (
	"cmp"
	"context"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/engine"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// LockRanges returns the keys of each lock in a cluster. A program that is judged by its work has only one lock, which has no keys until
// it is found.
func LockRanges(c *Cluster) (ranges []delivery.Range) {
	if c.ledger.workload.findsLock {
		lock := run.FromRecord(c.run.Recorder, func(r *record.Record) record.Lock { return r.Lock })
		if lock.Cluster != c.name {
			return nil
		}
		return []delivery.Range{{Key: lock.Key, End: cmp.Or(lock.End, lock.Key+"\x00")}} // in process, an empty end means no end at all
	}
	for _, t := range c.ledger.workload.Things {
		ranges = append(ranges, delivery.Range{Key: t.Prefix, End: clientv3.GetPrefixRangeEnd(t.Prefix)})
	}
	return ranges
}

// observeHoldings reads once every Observe which owners' keys exist in the cluster, until ctx ends. A key that is gone was deleted by the
// cluster: by its owner, or because its lease expired or was revoked.
func (c *Cluster) observeHoldings(ctx context.Context) {
	o := holdingObserver{cluster: c, live: map[string]*holding{}, gone: map[string]int64{}, byLease: c.ledger.workload.findsLock}
	run.Poll(ctx, c.run.Timing().Observe, func() {
		ranges := LockRanges(c)
		if len(ranges) == 0 {
			return
		}
		gets := make([]clientv3.Op, len(ranges))
		for i, keys := range ranges {
			gets[i] = clientv3.OpGet(keys.Key, clientv3.WithRange(keys.End), clientv3.WithSerializable())
		}
		var resp *clientv3.TxnResponse
		from, err := Read(ctx, c, func(ctx context.Context, d engine.Direct) (err error) {
			resp, err = d.Txn(ctx).Then(gets...).Commit()
			return err
		})
		if err != nil {
			return // the member went down meanwhile; the next look asks another
		}
		if n := c.ledger.Restores(); n != o.restores {
			o.restores = n
			o.rewind(from, resp.Header.Revision)
		}
		for i, keys := range ranges {
			o.update(from, keys, resp.Header.Revision, resp.Responses[i].GetResponseRange().GetKvs())
		}
	})
}

// lastHeld returns the owners' keys that existed when the cluster was last read.
func (c *Cluster) lastHeld() (keys []string) {
	c.run.Recorder.Look(func(r *record.Record) {
		for _, h := range r.Holdings {
			if h.Cluster == c.name && h.To < 0 {
				keys = append(keys, h.Key)
			}
		}
	})
	return keys
}

type holdingObserver struct {
	cluster  *Cluster
	live     map[string]*holding
	gone     map[string]int64 // by key, the create revision of its last deleted version
	restores int
	byLease  bool // a key that moves to another lease begins a new holding, since the lease identifies the holder
}

type holding struct {
	created, modified, lease int64
	release                  func(member string, revision int64)
}

// rewind notes that the cluster was restored from a backup and has this revision: what was created later is gone, and what was gone may be
// back.
func (o *holdingObserver) rewind(from *Member, revision int64) {
	for key, known := range o.live {
		if known.created > revision {
			o.end(from, key, revision)
		}
	}
	clear(o.gone)
}

// update compares what a member shows with what was known. A lagging member may lack new keys and still show deleted ones.
func (o *holdingObserver) update(from *Member, keys delivery.Range, revision int64, kvs []*mvccpb.KeyValue) {
	present := map[string]int64{}
	for _, kv := range kvs {
		key, created := string(kv.Key), kv.CreateRevision
		present[key] = created
		if known := o.live[key]; known != nil && known.created < created {
			o.end(from, key, revision)
		} else if known != nil && o.byLease && known.lease != kv.Lease && known.modified < kv.ModRevision {
			known.release(from.name, revision)
			o.begin(kv)
		}
		if o.live[key] == nil && o.gone[key] < created {
			o.begin(kv)
		}
	}
	for key, known := range o.live {
		if _, live := present[key]; !live && keys.Has(key) && known.created <= revision {
			o.end(from, key, revision)
		}
	}
}

func (o *holdingObserver) begin(kv *mvccpb.KeyValue) {
	h := record.Holding{Cluster: o.cluster.name, Key: string(kv.Key), Lease: kv.Lease, Created: kv.CreateRevision}
	o.live[h.Key] = &holding{created: h.Created, modified: kv.ModRevision, lease: h.Lease, release: o.cluster.run.Recorder.Held(h)}
}

func (o *holdingObserver) end(from *Member, key string, revision int64) {
	known := o.live[key]
	known.release(from.name, revision)
	o.gone[key] = known.created
	delete(o.live, key)
}
