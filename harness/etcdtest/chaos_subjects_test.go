package etcdtest_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// flaw selects a deliberate bug in the sample cache and registration that the tests of Chaos run.
type flaw int

const (
	flawless flaw = iota
	watchesFromNow
	neverRecovers
	recoversOnce
	keepsDeletedKeys
	stopsAtFailedRecovery
)

// keepTrying calls attempt repeatedly, with random pauses, until ctx ends or bug makes it give up. attempt returns nil if it has worked for
// a while before it ended, and an error if it could not start.
func keepTrying(ctx context.Context, bug flaw, attempt func() error) {
	for worked := 0; ctx.Err() == nil; time.Sleep(time.Second + rand.N(time.Second)) {
		err := attempt()
		if err == nil {
			worked++
		} else if bug == stopsAtFailedRecovery && worked > 0 {
			return
		}
		if bug == neverRecovers && worked == 1 || bug == recoversOnce && worked == 2 {
			return
		}
	}
}

// mirrorKeys follows the keys below /s/ with a plain watch.
func mirrorKeys(ctx context.Context, client *clientv3.Client, bug flaw) (view func() map[string]string) {
	values := map[string]string{}
	var published atomic.Value
	published.Store(maps.Clone(values))

	go keepTrying(ctx, bug, func() error {
		list, err := client.Get(ctx, "/s/", clientv3.WithPrefix())
		if err != nil {
			return err
		}
		if bug != keepsDeletedKeys {
			clear(values)
		}
		for _, kv := range list.Kvs {
			values[string(kv.Key)] = string(kv.Value)
		}
		published.Store(maps.Clone(values))

		from := list.Header.Revision + 1
		if bug == watchesFromNow {
			from = 0
		}
		for response := range client.Watch(ctx, "/s/", clientv3.WithPrefix(), clientv3.WithRev(from)) {
			for _, e := range response.Events {
				values[string(e.Kv.Key)] = string(e.Kv.Value)
				if e.Type == clientv3.EventTypeDelete {
					delete(values, string(e.Kv.Key))
				}
			}
			published.Store(maps.Clone(values))
		}
		return nil
	})
	return func() map[string]string { return published.Load().(map[string]string) }
}

// inSessions calls work with a new session each time the previous call has returned. The context passed to work ends with the session.
func inSessions(ctx context.Context, client *clientv3.Client, bug flaw, work func(context.Context, *concurrency.Session) error) {
	keepTrying(ctx, bug, func() error {
		session, err := concurrency.NewSession(client, concurrency.WithContext(ctx), concurrency.WithTTL(10))
		if err != nil {
			return err
		}
		defer session.Orphan()
		return work(session.Ctx(), session)
	})
}

// stayRegistered keeps a key with a random name below /nodes/ under a lease, and writes the key again when the lease is lost.
func stayRegistered(ctx context.Context, client *clientv3.Client, bug flaw) {
	key := fmt.Sprint("/nodes/", rand.N(100))
	inSessions(ctx, client, bug, func(ctx context.Context, s *concurrency.Session) error {
		if _, err := client.Put(ctx, key, "up", clientv3.WithLease(s.Lease())); err != nil {
			return err
		}
		<-ctx.Done()
		return nil
	})
}

// campaign competes for leadership until ctx ends. It adds one to leaders for as long as it leads.
func campaign(ctx context.Context, client *clientv3.Client, leaders *atomic.Int64) {
	inSessions(ctx, client, flawless, func(ctx context.Context, s *concurrency.Session) error {
		if err := concurrency.NewMutex(s, "/leader").Lock(ctx); err != nil {
			return err
		}
		leaders.Add(1)
		defer leaders.Add(-1)
		<-ctx.Done()
		return nil
	})
}
