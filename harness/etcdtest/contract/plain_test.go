package contract_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
)

// This file has plain components, as most people write them. Each can have one flaw.

// flaw selects a deliberate bug by the name of the promise that the bug breaks. The empty flaw selects none.
type flaw string

func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// repeat calls attempt again and again in the background, until stop is called or the flaw makes it give up. attempt returns nil if it has
// worked for a while before it ended.
func (f flaw) repeat(p contract.Process, attempt func(context.Context, *clientv3.Client) error) (stop func() error) {
	client := f.client(p)
	ctx, cancel := context.WithCancel(p.Context)
	var running sync.WaitGroup
	var resting atomic.Bool
	running.Go(func() {
		for worked := false; ctx.Err() == nil; {
			began := time.Now()
			once, end := context.WithCancel(ctx)
			err := attempt(once, client)
			end()
			worked = worked || err == nil
			if f.givesUp(worked, err, time.Since(began)) {
				return
			}

			resting.Store(true)
			if f != "no-flood" {
				pause(ctx, time.Second)
			}
			resting.Store(false)
		}
	})
	if f == "no-leaks" {
		go pause(p.Context, 24*time.Hour)
	}

	return func() error {
		if f == "stops" || f == "stops-in-recovery" && resting.Load() {
			return nil
		}
		cancel()
		running.Wait()
		if client != p.Client {
			return client.Close()
		}
		return nil
	}
}

func (f flaw) givesUp(worked bool, err error, took time.Duration) bool {
	switch f {
	case "lost-lease":
		return worked
	case "recovers":
		return worked && err != nil
	case "long-outage":
		return took > 5*time.Minute
	}
	return false
}

func (f flaw) client(p contract.Process) *clientv3.Client {
	config := clientv3.Config{Endpoints: p.Endpoints, Logger: p.Client.GetLogger()}
	switch f {
	case "half-open":
	case "hung-leader":
		config.Endpoints = p.Endpoints[:1]
	default:
		return p.Client
	}
	client, _ := clientv3.New(config) // New cannot fail here, because the config has no login.
	return client
}

func entry(name, addr string) (key, value string) { return "/services/" + name, addr }

func (f flaw) cache(p contract.Process) (values func() []string, stop func() error, err error) {
	var view contract.View
	return view.Values, f.repeat(p, func(ctx context.Context, client *clientv3.Client) error {
		began := time.Now()
		list, err := client.Get(ctx, "/services/", clientv3.WithPrefix())
		if err != nil || f == "long-outage" && time.Since(began) > time.Minute {
			return err
		}
		if f != "compaction" {
			view.Replace()
		}
		for _, kv := range list.Kvs {
			view.Put(string(kv.Key), string(kv.Value))
		}

		from := list.Header.Revision + 1
		switch f {
		case "start":
			from = 0
		case "no-flood":
			from = 1
		case "steady":
			defer view.Replace()
		case "long-outage": // The cache reloads every minute, so one of its reads blocks during the outage.
			var cancel func()
			ctx, cancel = context.WithTimeout(ctx, time.Minute)
			defer cancel()
		}
		for response := range client.Watch(ctx, "/services/", clientv3.WithPrefix(), clientv3.WithRev(from)) {
			f.apply(&view, response.Events)
		}
		return nil
	}), nil
}

func (f flaw) apply(view *contract.View, events []*clientv3.Event) {
	for i, e := range events {
		switch {
		case f == "bursts" && i > 0, f == "follows" && e.IsModify():
		case e.Type == clientv3.EventTypePut:
			view.Put(string(e.Kv.Key), string(e.Kv.Value))
		case f != "deletes":
			view.Delete(string(e.Kv.Key))
		}
	}
}

func (f flaw) registration(p contract.Process) (stop func() error, err error) {
	key := "/services/" + p.Addr
	return f.repeat(p, func(ctx context.Context, client *clientv3.Client) error {
		began := time.Now()
		session, err := concurrency.NewSession(client, concurrency.WithTTL(int(p.TTL.Seconds())), concurrency.WithContext(ctx))
		if err != nil {
			return err
		}

		var absent []clientv3.Cmp
		put := clientv3.OpPut(key, "up", clientv3.WithLease(session.Lease()))
		switch f {
		case "registers":
			defer pause(ctx, 2*p.TTL)
			session.Orphan()
		case "expires":
			put = clientv3.OpPut(key, "up")
		case "neighbours":
			_, _ = client.Delete(ctx, key, clientv3.WithPrefix())
		case "predecessor":
			absent = append(absent, clientv3.Compare(clientv3.Version(key), "=", 0))
		case "long-outage":
			if time.Since(began) > time.Minute {
				return nil
			}
		}

		// If the write times out, keep the lease and repeat the write. etcd may still apply the first write much later. If the registration
		// had a new lease by then, the key would go back to the abandoned lease and expire with it.
		register := client.Txn(ctx).If(absent...).Then(put)
		_, err = register.Commit()
		for errors.Is(err, rpctypes.ErrTimeout) && pause(ctx, time.Second) {
			_, err = register.Commit()
		}
		if err != nil {
			return err
		}
		<-session.Done()
		return nil
	}), nil
}

func (f flaw) lockWith(client *clientv3.Client, p contract.Process) contract.LockFunc {
	return func(ctx context.Context) (unlock func() error, lost <-chan struct{}, err error) {
		name := "/lock"
		ttl := int(p.TTL.Seconds())
		switch f {
		case "one-holder", "one-leader":
			name += p.Addr
		case "takeover":
			ttl *= 1000
		}
		lease, err := client.Grant(ctx, int64(ttl))
		if err != nil {
			return nil, nil, err
		}
		session, err := concurrency.NewSession(client, concurrency.WithTTL(ttl), concurrency.WithLease(lease.ID))
		if err != nil {
			return nil, nil, err
		}

		err = concurrency.NewMutex(session, name).Lock(ctx)
		switch {
		case f == "expired-waiter" && errors.Is(err, concurrency.ErrSessionExpired), f == "steps-down" && err == nil:
			return session.Close, ctx.Done(), nil
		case f == "exclusive" && ctx.Err() == nil:
		case err != nil:
			return nil, nil, errors.Join(err, session.Close())
		case f == "stable":
			time.AfterFunc(p.TTL, session.Orphan)
		case f == "handover":
			return func() error { return nil }, session.Done(), nil
		}
		return session.Close, session.Done(), nil
	}
}

func (f flaw) lock(p contract.Process) (lock contract.LockFunc, stop func() error, err error) {
	return f.lockWith(p.Client, p), nil, nil
}

func (f flaw) election(p contract.Process) (leads func() bool, stop func() error, err error) {
	return f.campaign(p, f.lockWith)
}

type lockMaker = func(*clientv3.Client, contract.Process) contract.LockFunc

// campaign builds an election from a lock: an instance is the leader for as long as it holds the lock.
func (f flaw) campaign(p contract.Process, newLock lockMaker) (leads func() bool, stop func() error, err error) {
	var leading atomic.Bool
	return leading.Load, f.repeat(p, func(ctx context.Context, client *clientv3.Client) error {
		unlock, lost, err := newLock(client, p)(ctx)
		if err != nil {
			return err
		}
		leading.Store(true)
		select {
		case <-lost:
		case <-ctx.Done():
		}
		leading.Store(false)
		if unlock != nil {
			_ = unlock() // If unlock fails, the lock is released when its lease expires.
		}
		return nil
	}), nil
}
