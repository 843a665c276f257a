package main

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// deadLease takes a lock whenever it is free. The bug: it keeps trying to take the lock with a lease that has expired.
func deadLease(e *etcd, bug bool) {
	var s session
	lost := func() {
		s.written = false
		if !bug {
			s.lease = clientv3.NoLease
		}
	}
	e.repeat(time.Second, func(ctx context.Context) error {
		if err := e.keep(ctx, &s, int64(ttl.Seconds()), lost); err != nil {
			return err
		}
		return e.lock(ctx, &s)
	})
}
