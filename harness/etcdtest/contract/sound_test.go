package contract_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
	"github.com/stormwatch/stormwatch/manager"
)

// This file has two components of each kind that keep all promises.

const flawless flaw = ""

func managedCache(p contract.Process) (values func() []string, stop func() error, err error) {
	m, err := manager.New(manager.Config{Prefixes: []string{"/services/"}})
	if err != nil {
		return nil, nil, err
	}
	values = func() (list []string) {
		view, _ := m.View("main")
		for _, v := range view.Prefixes["/services/"].Values {
			list = append(list, v.Value)
		}
		return list
	}
	err = m.Apply(p.Context, []manager.Target{{Cluster: "main", Endpoints: p.Endpoints}})
	return values, m.Close, err
}

// briefly tries a request up to twice, with a timeout of 1 s each. gRPC's round robin sends the second attempt to another member.
func briefly[T any](ctx context.Context, request func(context.Context) (T, error)) (response T, err error) {
	for range 2 {
		attempt, cancel := context.WithTimeout(ctx, time.Second)
		response, err = request(attempt)
		cancel()
		if err == nil {
			break
		}
	}
	return response, err
}

func do(ctx context.Context, client *clientv3.Client, op clientv3.Op) (clientv3.OpResponse, error) {
	return briefly(ctx, func(ctx context.Context) (clientv3.OpResponse, error) { return client.Do(ctx, op) })
}

func pollingCache(p contract.Process) (values func() []string, stop func() error, err error) {
	var view contract.View
	return view.Values, flawless.repeat(p, func(ctx context.Context, client *clientv3.Client) error {
		defer pause(ctx, 4*time.Second)
		list, err := do(ctx, client, clientv3.OpGet("/services/", clientv3.WithPrefix()))
		if err == nil {
			view.Replace(fmt.Sprint(list.Get().Kvs))
		}
		return err
	}), nil
}

func managedRegistration(p contract.Process) (stop func() error, err error) {
	keys := []manager.KeyValue{{Key: "/services/" + p.Addr, Value: "up"}}
	m, err := manager.New(manager.Config{Prefixes: []string{"/config/"}, Registration: manager.Registration{Keys: keys}, LeaseTTL: p.TTL})
	if err != nil {
		return nil, err
	}
	return m.Close, m.Apply(p.Context, []manager.Target{{Cluster: "main", Endpoints: p.Endpoints}})
}

func grant(ctx context.Context, p contract.Process) (*clientv3.LeaseGrantResponse, error) {
	ttl := int64(p.TTL.Seconds())
	return briefly(ctx, func(ctx context.Context) (*clientv3.LeaseGrantResponse, error) { return p.Client.Grant(ctx, ttl) })
}

// rewritingRegistration renews nothing: it writes its key again and again, each time under a new lease.
func rewritingRegistration(p contract.Process) (stop func() error, err error) {
	return flawless.repeat(p, func(ctx context.Context, client *clientv3.Client) error {
		defer pause(ctx, p.TTL/3)
		lease, err := grant(ctx, p)
		if err == nil {
			_, err = do(ctx, client, clientv3.OpPut("/services/"+p.Addr, "up", clientv3.WithLease(lease.ID)))
		}
		return err
	}), nil
}

var errTaken = errors.New("another has the lock")

// holdWhile calls confirm three times per TTL, and returns a channel that is closed when the lock must be considered lost. That is when
// confirm fails, or one TTL after the start of its last successful call. began is when the request that won the lock started.
func holdWhile(ctx context.Context, ttl time.Duration, began time.Time, confirm func(context.Context) error) <-chan struct{} {
	ctx, lose := context.WithCancel(ctx)
	deadline := time.AfterFunc(time.Until(began.Add(ttl)), lose)
	go func() {
		defer lose()
		for pause(ctx, ttl/3) {
			began := time.Now()
			if confirm(ctx) != nil {
				return
			}
			deadline.Reset(time.Until(began.Add(ttl)))
		}
	}()
	return ctx.Done()
}

// leasedLock tries once to create a key under a lease. Its holder checks that key with each renewal.
func leasedLock(client *clientv3.Client, p contract.Process) contract.LockFunc {
	return func(ctx context.Context) (unlock func() error, lost <-chan struct{}, err error) {
		if held, err := do(ctx, client, clientv3.OpGet("/lock")); err != nil || held.Get().Count > 0 {
			pause(ctx, p.TTL/3)
			return nil, nil, errors.Join(errTaken, err)
		}

		began := time.Now()
		lease, err := grant(ctx, p)
		if err != nil {
			return nil, nil, err
		}
		create := clientv3.OpPut("/lock", p.Addr, clientv3.WithLease(lease.ID))
		if _, err := doIf(ctx, client, clientv3.Compare(clientv3.Version("/lock"), "=", 0), create); err != nil {
			return nil, nil, err
		}

		renew := func(ctx context.Context) (any, error) { return client.KeepAliveOnce(ctx, lease.ID) }
		return nil, holdWhile(ctx, p.TTL, began, func(ctx context.Context) error {
			_, renewErr := briefly(ctx, renew)
			_, err := doIf(ctx, client, clientv3.Compare(clientv3.LeaseValue("/lock"), "=", lease.ID), clientv3.OpGet("/lock"))
			return errors.Join(renewErr, err)
		}), nil
	}
}

// doIf runs op in a transaction if condition holds, and returns errTaken otherwise.
func doIf(ctx context.Context, client *clientv3.Client, condition clientv3.Cmp, op clientv3.Op) (revision int64, err error) {
	response, err := do(ctx, client, clientv3.OpTxn([]clientv3.Cmp{condition}, []clientv3.Op{op}, nil))
	if err != nil {
		return 0, err
	}
	if !response.Txn().Succeeded {
		return 0, errTaken
	}
	return response.Txn().Header.Revision, nil
}

// swappedLock is a lock that renews no lease. Its holder keeps rewriting the key with a compare-and-swap, and a rival takes over once the
// key has not changed for a TTL.
func swappedLock(client *clientv3.Client, p contract.Process) contract.LockFunc {
	return func(ctx context.Context) (unlock func() error, lost <-chan struct{}, err error) {
		held, err := do(ctx, client, clientv3.OpGet("/lock"))
		if err != nil {
			return nil, nil, err
		}
		var revision int64
		if kvs := held.Get().Kvs; len(kvs) > 0 {
			revision = kvs[0].ModRevision
			pause(ctx, p.TTL)
		}

		swap := func(ctx context.Context) error {
			lease, err := grant(ctx, p) // The lease only serves to remove the key after the last holder has gone.
			if err == nil {
				put := clientv3.OpPut("/lock", p.Addr, clientv3.WithLease(lease.ID))
				revision, err = doIf(ctx, client, clientv3.Compare(clientv3.ModRevision("/lock"), "=", revision), put)
			}
			return err
		}
		began := time.Now()
		if err := swap(ctx); err != nil {
			return nil, nil, err
		}
		return nil, holdWhile(ctx, p.TTL, began, swap), nil
	}
}
