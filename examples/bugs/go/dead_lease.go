package main

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// deadLease takes a lock whenever it is free. The bug: it goes on asking for the lock with a lease that has expired.
func deadLease(e *etcd, bug bool) {
	const key = "/locks/shop"
	var s session
	lost := func() {
		s.written = false
		if !bug {
			s.lease = clientv3.NoLease
		}
	}
	e.repeat(time.Second, func(ctx context.Context) error {
		if err := e.keep(ctx, &s, int64(ttl.Seconds()), lost); err != nil || s.written {
			return err
		}
		response, err := e.client.Txn(ctx).
			If(clientv3.Compare(clientv3.CreateRevision(key), "=", 0)).
			Then(clientv3.OpPut(key, "shop", clientv3.WithLease(s.lease))).
			Else(clientv3.OpGet(key)).Commit()
		if err != nil {
			return err
		}
		s.written = response.Succeeded || response.Responses[0].GetResponseRange().Kvs[0].Lease == int64(s.lease)
		return nil
	})
}
