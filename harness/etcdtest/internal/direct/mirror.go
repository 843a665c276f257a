package direct

import (
	"context"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Mirror calls changed with all keys after each revision, until ctx ends. The map is valid only during the call.
func Mirror(ctx context.Context, client *clientv3.Client, changed func(map[string]*mvccpb.KeyValue)) {
	for ctx.Err() == nil {
		mirrorOnce(ctx, client, changed)
		time.Sleep(pollInterval)
	}
}

// mirrorOnce reads all keys, and then follows them with a watch. It returns when the read fails or the watch ends.
func mirrorOnce(ctx context.Context, client *clientv3.Client, changed func(map[string]*mvccpb.KeyValue)) {
	all, err := client.Get(ctx, "", clientv3.WithPrefix())
	if err != nil {
		return
	}
	keys := map[string]*mvccpb.KeyValue{}
	for _, kv := range all.Kvs {
		keys[string(kv.Key)] = kv
	}
	changed(keys)

	for response := range client.Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(all.Header.Revision+1)) {
		for i, e := range response.Events {
			if e.Type == clientv3.EventTypeDelete {
				delete(keys, string(e.Kv.Key))
			} else {
				keys[string(e.Kv.Key)] = e.Kv
			}

			rest := response.Events[i+1:]
			if len(rest) == 0 || rest[0].Kv.ModRevision > e.Kv.ModRevision {
				changed(keys)
			}
		}
	}
}
