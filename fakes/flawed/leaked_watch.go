package flawed

import (
	"context"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// leakedWatch is a second watch that is never closed. It simulates a manager that still listens to an abandoned watch: its events are
// applied once the first watch is abandoned.
type leakedWatch struct{ abandoned atomic.Bool }

func (l *leakedWatch) abandon() {
	if l != nil {
		l.abandoned.Store(true)
	}
}

// openLeakedWatch opens a watch that stays open until ctx ends.
func (f *follower) openLeakedWatch(ctx context.Context, client *clientv3.Client, from int64) *leakedWatch {
	l := new(leakedWatch)
	f.cluster.running.Go(func() {
		for resp := range client.Watch(clientv3.WithRequireLeader(ctx), f.prefix, clientv3.WithPrefix(), clientv3.WithRev(from)) {
			if !l.abandoned.Load() {
				continue
			}
			for _, e := range resp.Events {
				f.state.change(f.prefix, func(p *prefixData) { f.state.apply(p, e) })
			}
		}
	})
	return l
}
