package failover_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/manager/failover"
)

const (
	busyKey = "/busy"
	// lastValue is the value with which a watch is complete.
	lastValue = "last"
	// watchesPerSubject includes the watch of the lock. They share one stream.
	watchesPerSubject = 3
)

// subject is a service that also watches a busy key, and waits for a lock of its own.
type subject struct {
	*service
	name        string
	isProtected bool
	quiet, busy *watch
	lock        *task
	ownerKey    string // holds the lock
}

// startSubject returns a subject whose only endpoint is m. The watched keys must not exist yet.
func startSubject(t *testing.T, o *operator, m *member, name string, isProtected bool) *subject {
	config := loginConfig(serviceUser, m.Endpoint)
	if isProtected {
		config = failover.Protect(config)
	}
	s := &subject{service: startService(t, config, config.Endpoints, m.id, subjectTTL), name: name, isProtected: isProtected}
	s.quiet = startWatch(t, s.events)
	s.busy = startWatch(t, s.client.Watch(t.Context(), busyKey))

	prefix := "/locks/" + name
	s.ownerKey = prefix + "/owner"
	o.put(m, s.ownerKey, "")
	s.lock = startTask(t, func() error { return concurrency.NewMutex(s.session, prefix).Lock(t.Context()) })
	t.Cleanup(func() { _ = s.client.Close() }) // a canceled Lock unlocks without a deadline, perhaps on a frozen member
	return s
}

// releaseLock ends the subject's wait for its lock.
func (s *subject) releaseLock(t *testing.T, via *member) {
	if s.lock.hasEnded() {
		require.Error(t, s.lock.err, "%s got a lock that was held", s.name)
	}

	_, err := via.root.Delete(bounded(t), s.ownerKey)
	require.NoError(t, err)
}

// watch is a task that succeeds if it gets each version of a key once and in order, up to lastValue.
type watch struct {
	*task
	// revision and memberID are those of the latest event.
	revision atomic.Int64
	memberID atomic.Uint64
}

func startWatch(t *testing.T, responses clientv3.WatchChan) *watch {
	w := new(watch)
	w.task = startTask(t, func() error { return w.receive(responses) })
	return w
}

func (w *watch) receive(responses clientv3.WatchChan) error {
	var version int64
	for response := range responses {
		if err := response.Err(); err != nil {
			return err
		}

		for _, event := range response.Events {
			if event.Kv.Version != version+1 {
				return fmt.Errorf("got version %d after version %d", event.Kv.Version, version)
			}
			if string(event.Kv.Value) == lastValue {
				return nil
			}

			version++
			w.memberID.Store(response.Header.MemberId)
			w.revision.Store(event.Kv.ModRevision)
		}
	}
	return errors.New("closed without an error")
}

// task is a goroutine with its result.
type task struct {
	done chan struct{}
	err  error
}

// startTask starts run, which must return when the test's context ends.
func startTask(t *testing.T, run func() error) *task {
	k := &task{done: make(chan struct{})}
	go func() {
		defer close(k.done)
		k.err = run()
	}()
	t.Cleanup(func() { <-k.done })
	return k
}

func (k *task) hasEnded() bool {
	select {
	case <-k.done:
		return true
	default:
		return false
	}
}

func (k *task) await(ctx context.Context) error {
	select {
	case <-k.done:
		return k.err
	case <-ctx.Done():
		return errors.New("still waiting")
	}
}
