package cluster

import (
	"context"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/engine"
	"github.com/stormwatch/stormwatch/harness/record"
)

// AroundDeletion pauses the load at its next deletion, and calls before and after around that. isExact means that the manager had received
// the revision before the deletion, and that no other has followed. If no deletion comes, it calls neither, and resume is nil.
func AroundDeletion(c *Cluster, before, after func()) (resume func(), isExact bool) {
	last := record.Commit{Cluster: c.name}
	select {
	case last.Key = <-c.load.deletions:
	case <-time.After(40 * c.load.every):
		return nil, false
	}
	c.load.held.Store(1)
	resume = c.PauseLoad()

	// A watch resumes after its last event, so the key is put once more, as it is.
	last.Begun = c.run.Elapsed()
	unchanged := clientv3.OpPut(last.Key, "", clientv3.WithIgnoreValue(), clientv3.WithIgnoreLease())
	last.Revision = c.ifExists(last.Key, unchanged).Header.Revision
	isDelivered, _ := c.run.Await(c.run.Bounds().Usual(), func() bool {
		_, ok := c.run.Recorder.Copy().ToldAt(last)
		return ok
	})

	before()
	c.load.held.Store(0)
	c.load.released <- struct{}{}
	_, _ = c.run.Await(c.run.Bounds().LostLeader(), c.load.idle) // the read shows whether the key was deleted
	after()

	now := c.ifExists(last.Key)
	return resume, isDelivered && !now.Succeeded && now.Header.Revision == last.Revision+1
}

// ifExists commits operations if a key exists.
func (c *Cluster) ifExists(key string, ops ...clientv3.Op) (resp *clientv3.TxnResponse) {
	ctx, cancel := context.WithTimeout(c.run.Context, c.run.Bounds().LostLeader())
	defer cancel()
	err := c.Ask(ctx, func(ctx context.Context, d engine.Direct) (err error) {
		resp, err = d.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(key), ">", 0)).Then(ops...).Commit()
		return err
	})
	if err != nil {
		c.run.Abort(err)
	}
	return resp
}

// offerDeletion blocks a program until it is released, if its operations delete a key and AroundDeletion waits for that.
func (l *load) offerDeletion(ctx context.Context, ops []clientv3.Op) {
	if i := slices.IndexFunc(ops, clientv3.Op.IsDelete); i >= 0 {
		select {
		case l.deletions <- string(ops[i].KeyBytes()):
			select {
			case <-l.released:
			case <-ctx.Done():
			}
		default:
		}
	}
}
