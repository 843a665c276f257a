package main

import (
	"context"
	"math"
)

// trustsRequireLeader watches the settings. The bug: it relies on WithRequireLeader to detect a bad member. A leader whose disk hangs still
// considers itself the leader, so the watch stays open but silent.
func trustsRequireLeader(e *etcd, bug bool) {
	e.repeat(0, func(ctx context.Context) error {
		limit := silence
		if bug {
			e.connect(e.members...)
			limit = math.MaxInt64
		}
		if err := e.read(ctx); err != nil {
			return err
		}
		return e.follow(limit)
	})
}
