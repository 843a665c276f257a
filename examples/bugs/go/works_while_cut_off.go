package main

import (
	"context"
	"time"
)

// worksWhileCutOff works while it holds a lock. The bug: it stops only when etcd reports that its lease has expired, so it keeps working
// while it cannot reach etcd.
func worksWhileCutOff(e *etcd, bug bool) {
	var s session
	workUntil := work()
	lost := func() {
		s = session{}
		workUntil(time.Time{})
	}
	e.repeat(time.Second, func(ctx context.Context) error {
		expiry := time.Now().Add(ttl)
		if bug {
			expiry = expiry.AddDate(100, 0, 0)
		}
		if err := e.keep(ctx, &s, int64(ttl.Seconds()), lost); err != nil {
			return err
		}
		err := e.lock(ctx, &s)
		if s.written {
			workUntil(expiry)
		}
		return err
	})
}
