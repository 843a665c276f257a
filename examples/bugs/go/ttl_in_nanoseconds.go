package main

import (
	"context"
	"time"
)

// ttlInNanoseconds registers itself under a lease. The bug: it passes a time.Duration where etcd expects seconds, so its key remains for
// centuries after the process dies.
func ttlInNanoseconds(e *etcd, bug bool) {
	seconds := int64(ttl.Seconds())
	if bug {
		seconds = int64(ttl)
	}
	var s session
	e.repeat(time.Second, func(ctx context.Context) error {
		if err := e.keep(ctx, &s, seconds, func() { s = session{} }); err != nil {
			return err
		}
		return e.register(ctx, &s)
	})
}
