package main

import (
	"context"
	"time"
)

// registersOnce registers itself under a lease. The bug: once that lease has expired, it never registers again.
func registersOnce(e *etcd, bug bool) {
	var s session
	ended := false
	lost := func() {
		if ended = bug; !ended {
			s = session{}
		}
	}
	e.repeat(time.Second, func(ctx context.Context) error {
		if ended {
			return nil
		}
		if err := e.keep(ctx, &s, int64(ttl.Seconds()), lost); err != nil {
			return err
		}
		return e.register(ctx, &s)
	})
}
