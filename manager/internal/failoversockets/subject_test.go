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
	// lastValue is the last value that a test writes to a watched key. A watch that receives this value has succeeded.
	lastValue = "last"
	// watchesPerSubject counts the watches of one test client: of key, of busyKey, and for its lock. All three share one stream.
	watchesPerSubject = 3
)

// subject is a client under test. Besides the watch and the session of a service, it watches busyKey and waits for a lock that no other
// client under test uses.
type subject struct {
	*service
	name        string
	isProtected bool
	quiet, busy *watch
	lock        *task
	// ownerKey is the key that holds the lock until releaseLock deletes the key.
	ownerKey string
}

// startSubject starts a client under test whose only endpoint is the member m. The keys that the client watches must not exist yet.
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
	// Close the client before the cleanup that waits for Lock. A canceled Lock calls Unlock without a deadline, which would block forever
	// on a frozen member.
	t.Cleanup(func() { _ = s.client.Close() })
	return s
}

// releaseLock deletes the key that holds the lock for which s is waiting, so that s can acquire the lock.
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
	// revision is the revision of the watch's latest event, and memberID is the id of the member that sent that event.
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
