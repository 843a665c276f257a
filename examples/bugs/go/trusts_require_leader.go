package main

import (
	"context"
	"math"
)

// trustsRequireLeader follows the settings. The bug: it leaves it to clientv3 and WithRequireLeader to notice a bad member, and a leader
// whose disk hangs still has a leader.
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
