package promises

import (
	"testing"
	"time"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
)

const (
	watchedKey = "/service/address"

	// catchUp is how long a watcher may take to deliver a change in virtual time. gRPC's longest backoff is about two minutes.
	catchUp = 10 * time.Minute
)

// changeWhileDisconnected disconnects the clients, sets watchedKey to "new", injects the faults, and lets the clients reconnect. Before
// that, it requires that the watcher delivers a value, so that a later silence can only be due to the faults.
func changeWhileDisconnected(t *testing.T, etcd *etcdtest.Cluster, values <-chan string, faults ...fault.Fault) {
	t.Helper()
	member := etcd.Watched()
	etcd.Put(watchedKey, "old")
	requireValue(t, values, "old", time.Minute)

	reconnect := etcd.Inject(fault.Reset(member))
	etcd.Put(watchedKey, "new")
	etcd.Put("/other", "") // A compaction keeps the newest revision, so this write lets it remove the one before.
	for _, f := range faults {
		etcd.Inject(f)
	}
	reconnect()
}

// requireValue waits until a watcher delivers a value. If it never does, the failure lists what it delivered instead.
func requireValue(t *testing.T, values <-chan string, want string, limit time.Duration) {
	t.Helper()
	timeout := time.After(limit)
	var others []string
	for {
		select {
		case value := <-values:
			if value == want {
				return
			}
			others = append(others, value)
		case <-timeout:
			t.Fatalf("the watcher has not delivered %q after %s; other values and errors: %q", want, limit, others)
		}
	}
}

// requireRecovery changes watchedKey once more, and requires the watcher to deliver at least that change.
func requireRecovery(t *testing.T, etcd *etcdtest.Cluster, values <-chan string, limit time.Duration) {
	t.Helper()
	time.Sleep(limit) // This gives the watcher time to start again.
	etcd.Put(watchedKey, "newest")
	requireValue(t, values, "newest", limit)
}

// silentWatcher matches the failure of requireRecovery if there was neither a value nor an error.
const silentWatcher = `has not delivered "newest" after \w+; other values and errors: \[\]`

// forward returns a channel with the text of each event, until the test ends.
func forward[E any](t *testing.T, events <-chan E, text func(E) string) <-chan string {
	values := make(chan string, 16) // No test causes as many as 16 events.
	go func() {
		for {
			select {
			case event := <-events:
				values <- text(event)
			case <-t.Context().Done():
				return
			}
		}
	}()
	return values
}
