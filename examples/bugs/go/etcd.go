package main

import (
	"context"
	"errors"
	"log"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	prefix  = "/app/"
	timeout = 2 * time.Second
	silence = 4 * time.Second
	ttl     = 8 * time.Second
)

var errSilent = errors.New("the watch is silent")

// etcd is the helper that all programs share. It has a client that uses one member at a time, and the settings read so far.
type etcd struct {
	members  []string // the endpoints, of which the first is in use
	client   *clientv3.Client
	settings map[string]string
	revision int64                   // the revision that settings reflects
	changed  func(key, value string) // if set, follow calls it after each event; the value of a deleted key is empty
}

// repeat calls step for ever, with a context for its requests. After a failure it moves to the next member.
func (e *etcd) repeat(interval time.Duration, step func(context.Context) error) {
	e.connect(e.members[0])
	for {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		err := step(ctx)
		cancel()
		if err == nil {
			time.Sleep(interval)
			continue
		}
		log.Println(e.members[0], err)
		e.members = slices.Concat(e.members[1:], e.members[:1])
		e.connect(e.members[0])
		time.Sleep(250 * time.Millisecond)
	}
}

func (e *etcd) connect(endpoints ...string) {
	if e.client != nil {
		_ = e.client.Close()
	}
	var err error
	if e.client, err = clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()}); err != nil {
		log.Fatal(err)
	}
}

// read replaces the settings.
func (e *etcd) read(ctx context.Context) error {
	response, err := e.client.Get(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return err
	}
	e.settings, e.revision = map[string]string{}, response.Header.Revision
	for _, kv := range response.Kvs {
		e.settings[string(kv.Key)] = string(kv.Value)
	}
	return nil
}

// watch opens a watch that starts just after the revision of the cached settings.
func (e *etcd) watch(ctx context.Context) clientv3.WatchChan {
	return e.client.Watch(clientv3.WithRequireLeader(ctx), prefix, clientv3.WithPrefix(), clientv3.WithRev(e.revision+1))
}

// follow applies updates to the settings until the watch fails, or has delivered nothing for the duration limit.
func (e *etcd) follow(limit time.Duration) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	timer := time.AfterFunc(limit, cancel)
	defer timer.Stop()
	for response := range e.watch(ctx) {
		if err := response.Err(); err != nil {
			return err
		}
		timer.Reset(limit)
		for _, event := range response.Events {
			e.revision = event.Kv.ModRevision
			if event.Type == clientv3.EventTypeDelete {
				delete(e.settings, string(event.Kv.Key))
			} else {
				e.settings[string(event.Kv.Key)] = string(event.Kv.Value)
			}
			if e.changed != nil {
				e.changed(string(event.Kv.Key), string(event.Kv.Value))
			}
		}
	}
	return errSilent
}

// session is a lease, and whether the program's key has been written with it.
type session struct {
	lease   clientv3.LeaseID
	written bool
}

// keep renews the session's lease, or grants a new lease if it has none. If the lease has expired, it calls lost.
func (e *etcd) keep(ctx context.Context, s *session, seconds int64, lost func()) error {
	if s.lease != clientv3.NoLease {
		if _, err := e.client.KeepAliveOnce(ctx, s.lease); !errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return err
		}
		lost()
	}
	if s.lease != clientv3.NoLease {
		return nil
	}
	granted, err := e.client.Grant(ctx, seconds)
	if err == nil {
		s.lease = granted.ID
	}
	return err
}

// register writes the program's registration, once for each session.
func (e *etcd) register(ctx context.Context, s *session) error {
	if s.written {
		return nil
	}
	_, err := e.client.Put(ctx, "/instances/shop", "up", clientv3.WithLease(s.lease))
	s.written = err == nil
	return err
}

// lock tries to take the lock with the session's lease, unless the session already holds the lock.
func (e *etcd) lock(ctx context.Context, s *session) error {
	const key = "/locks/shop"
	if s.written {
		return nil
	}
	response, err := e.client.Txn(ctx).
		If(clientv3.Compare(clientv3.CreateRevision(key), "=", 0)).
		Then(clientv3.OpPut(key, "shop", clientv3.WithLease(s.lease))).
		Else(clientv3.OpGet(key)).Commit()
	if err != nil {
		return err
	}
	s.written = response.Succeeded || response.Responses[0].GetResponseRange().Kvs[0].Lease == int64(s.lease)
	return nil
}
