package guard_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/internal/feed"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

const (
	servicePrefix    = "/services/"
	checkpointPrefix = "/checkpoints/"
	checkpointKey    = checkpointPrefix + "backup"
)

// longTime is how long a test waits to see that nothing happens: at least ten times the longest default interval of a client.
func longTime() time.Duration {
	if testutil.IsNightly() {
		return time.Hour
	}
	return 5 * time.Minute
}

// testClient is a client with two watches, like a service that watches two prefixes.
type testClient struct {
	*guard.Client
	stats                *guard.Stats
	services, checkpoint *guard.Watch

	// mu guards the fields below.
	mu   sync.Mutex
	last error
	errs []error // every error that a watch has reported
}

// watchView combines the state of a testClient's two watches, of servicePrefix and of checkpointPrefix.
type watchView struct {
	Healthy     bool
	Endpoint    string
	Revision    int64
	Services    map[string]guard.Value
	Checkpoints map[string]uint64
	// Err is the last error that either of the two watches has reported.
	Err error
}

// start opens a client that watches servicePrefix and checkpointPrefix until the test ends.
func start(t *testing.T, cfg guard.Config) *testClient {
	t.Helper()
	w := &testClient{stats: &guard.Stats{}, last: guard.ErrPending}
	cfg.Cluster, cfg.Stats = "alpha", w.stats
	var err error
	w.Client, err = guard.Open(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	w.services, w.checkpoint = w.WatchChanges(servicePrefix, w.recordErrors(nil)), w.WatchChanges(checkpointPrefix, w.recordErrors(nil))
	return w
}

// recordErrors returns a watch callback that records each new error of the watch in t.last and t.errs.
func (t *testClient) recordErrors(before error) func(guard.Change) {
	return func(c guard.Change) {
		s := c.Status
		t.mu.Lock()
		defer t.mu.Unlock()
		if s.Err != nil && s.Err != before {
			t.last = s.Err
			t.errs = append(t.errs, s.Err)
		}
		before = s.Err
	}
}

// findError returns the first error of type E that a watch of w has reported and for which is returns true. It searches all errors, because
// the last one may be unrelated. For example, the member that the watch tried next may have had no leader yet.
func findError[E error](w *testClient, is func(E) bool) (found E, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, err := range w.errs {
		if errors.As(err, &found) && is(found) {
			return found, true
		}
	}
	return found, false
}

// stale returns the error that reported a stale watch on the given endpoint, or nil.
func (t *testClient) stale(endpoint string) *guard.StaleError {
	if err, ok := findError(t, func(e *guard.StaleError) bool { return e.Endpoint == endpoint }); ok {
		return err
	}
	return nil
}

func (t *testClient) view() watchView {
	s, c := t.services.Snapshot(), t.checkpoint.Snapshot()
	l := watchView{
		Healthy: s.Healthy && c.Healthy, Endpoint: s.Endpoint, Revision: min(s.Revision, c.Revision),
		Services: s.Values, Checkpoints: make(map[string]uint64),
	}
	for key, value := range c.Values {
		l.Checkpoints[key[len(checkpointPrefix):]] = binary.BigEndian.Uint64([]byte(value.Value))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	l.Err = t.last
	if l.Healthy && l.Err == guard.ErrPending {
		l.Err = nil
	}
	return l
}

func (t *testClient) reattaches(reason string) uint64 { return t.stats.Counts().Reattaches[reason] }

func (t *testClient) probes(outcome string) uint64 { return t.stats.Counts().Probes[outcome] }

// fakeConfig returns the config of a client that connects to the fake cluster c.
func fakeConfig(c *testcluster.Fake, o guard.Options) guard.Config {
	return guard.Config{Endpoints: c.Endpoints(), DialOptions: c.DialOptions(), Options: o}
}

// clusterConfig returns the config of a client that connects to the real etcd cluster c.
func clusterConfig(c *testcluster.Cluster, o guard.Options) guard.Config {
	return guard.Config{Endpoints: c.Hosts(), DialOptions: c.DialOptions(), Options: o}
}

// fastOptions returns short timeouts, for tests in real time whose etcd clusters have an election timeout of 500 ms.
func fastOptions() guard.Options {
	return guard.Options{
		ProgressInterval: 300 * time.Millisecond,
		IdleTimeout:      5 * time.Second,
		ProbeInterval:    200 * time.Millisecond,
		ProbeGrace:       400 * time.Millisecond,
		RequestTimeout:   time.Second,
		BackoffCap:       300 * time.Millisecond,
		SyncInterval:     500 * time.Millisecond,
	}
}

// brPreset returns the timeouts that TiDB's backup tool, BR, uses to watch its checkpoints.
func brPreset() guard.Options {
	return guard.Options{
		ProgressInterval: 30 * time.Second, IdleTimeout: 90 * time.Second,
		RequestTimeout: 5 * time.Second, CreateTimeout: 5 * time.Second, Escalation: 3,
	}
}

// neverIdle returns fastOptions with an idle timeout so long that a scheduling delay cannot trigger it. Only the fault under test can then
// make a watch leave its member.
func neverIdle() guard.Options {
	o := fastOptions()
	o.IdleTimeout = testutil.Timeout
	return o
}

func awaitHealthy(t *testing.T, w *testClient) {
	t.Helper()
	testutil.Eventually(t, "a healthy watch", func() bool { return w.view().Healthy })
}

func awaitCheckpoint(t *testing.T, w *testClient, want uint64) {
	t.Helper()
	testutil.Eventually(t, fmt.Sprintf("checkpoint %d", want), func() bool { return w.view().Checkpoints["backup"] == want })
}

func encode(checkpoint uint64) string {
	return string(binary.BigEndian.AppendUint64(nil, checkpoint))
}

// watchSnapshots calls changed with all keys after each change, from the first read on.
func watchSnapshots(c *guard.Client, prefix string, changed func(guard.Snapshot)) *guard.Watch {
	var values feed.Map[guard.Value]
	return c.WatchChanges(prefix, func(change guard.Change) {
		values.Apply(change.Keys)
		if change.Status.Values = values.Freeze(); change.Status.Revision > 0 {
			changed(change.Status)
		}
	})
}
