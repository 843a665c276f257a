package guard

import (
	"context"
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// Snapshot is the state of a watch at one instant. Its map is shared between all callers, which must not change it.
type Snapshot struct {
	// Values are the current values under the prefix, by key. The map is nil only in [Watch.Status] and [Change.Status].
	Values map[string]Value
	// Revision is the revision of the cluster up to which Values is known to be complete: that of the watch's last read or event. Writes
	// outside the prefix do not raise it. It never decreases within a history. Zero until the cluster has answered.
	Revision int64
	// History counts how often the client has found the cluster restored from a backup or replaced by another cluster. Values then come
	// from the backup, and revisions restart at a lower number. Revisions from different histories, including those in a Value, cannot be
	// compared.
	History int
	// Healthy is true while the watch is attached to at least one member and probes are answered in time; see [ErrUnproven]. It means that
	// updates will arrive, not that they have arrived: a member that becomes silent or stale is noticed only at the idle timeout or by a
	// probe. See Proven for the age of the last proof.
	Healthy bool
	// Confirmed is true once one of the watched members has reached the revision of a probe. Without probes, any response on the watch
	// confirms it. Until then, the members might be delivering nothing.
	Confirmed bool
	// Endpoint is the endpoint of one of the two members that the watch is attached to; empty while it is attached to none.
	Endpoint string
	// Proven is when Values was last known to be complete: the start of the last linearizable read whose revision a watched member has
	// reached. Before etcd 3.5.8, a member can report that revision while it still has events to send, so Proven can be too recent
	// for a watch that is catching up. Zero until the cluster has answered.
	Proven time.Time
	// Responded is when the watch last got a new event or a progress response, or else when it first read its keys. Zero until then.
	Responded time.Time
	// ClusterID is etcd's cluster id, which distinguishes different clusters at the same endpoints; zero until the cluster has answered.
	ClusterID uint64
	// Err is the most recent error. It remains set after recovery, until another error replaces it. While the watch is unhealthy and a
	// configured endpoint leads to another cluster, it also names that endpoint, and wraps [ErrRevisionWentBack].
	Err error
}

// Watch follows the keys under a prefix. Its methods are safe for concurrent use.
type Watch struct {
	client   *Client
	cfg      Config
	log      *zap.Logger
	prefix   string
	onChange func(Change)
	readers  [2]*reader

	cancel context.CancelFunc
	// ended is closed when all goroutines of the watch have ended.
	ended     chan struct{}
	published atomic.Pointer[Snapshot]

	// mu guards the fields below. It is never held while waiting.
	mu    sync.Mutex
	state state
	// listErr is the value of Client.listErr that this watch reported last.
	listErr *error
	// waiting are the changes that onChange has yet to get, and calling is true during a call.
	waiting []Change
	calling bool
}

func newWatch(c *Client, prefix string, changed func(Change)) *Watch {
	w := &Watch{client: c, cfg: c.cfg, log: c.log, prefix: prefix, onChange: changed, ended: make(chan struct{})}
	w.state.history = c.pool.history.Load()
	for i := range w.readers {
		p := &position{history: w.state.history, values: make(map[string]Value)}
		w.state.positions[i] = p
		w.readers[i] = &reader{watch: w, position: p, turn: make(chan struct{}, 1), mustRead: true}
	}
	w.state.ahead = w.state.positions[0]
	w.state.reconnecting = w.state.positions[0]

	first := w.state.snapshot()
	first.Err = ErrPending
	w.published.Store(&first)
	return w
}

// keysUnder returns the range of the keys under a prefix, in etcd's terms. An empty prefix means all keys.
func keysUnder(prefix string) (key, end []byte) {
	if prefix == "" {
		return []byte{0}, []byte{0}
	}
	return []byte(prefix), []byte(clientv3.GetPrefixRangeEnd(prefix))
}

// Prefix returns the watched prefix.
func (w *Watch) Prefix() string { return w.prefix }

// Snapshot returns the watch's current state. It never waits for the cluster or a callback. It copies the keys, and only tests use it.
func (w *Watch) Snapshot() Snapshot {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.Status()
	s.Values = maps.Clone(w.state.ahead.values)
	return s
}

// Status returns the current snapshot without its Values, and so copies nothing.
func (w *Watch) Status() Snapshot { return *w.published.Load() }

// Close closes the watch and blocks until its goroutines have ended; no member can delay that. Snapshot still returns the last
// snapshot.
func (w *Watch) Close() {
	w.cancel()
	<-w.ended
}

// run follows the prefix until ctx ends, and returns when the goroutines of the watch have ended.
func (w *Watch) run(ctx context.Context) {
	defer close(w.ended)
	w.client.prober.add(w)

	var running sync.WaitGroup
	for _, r := range w.readers {
		running.Go(func() { r.run(ctx) })
	}
	running.Wait()
	w.client.prober.remove(w)
	w.state.history.remove(w)
}

// update applies change to the state, publishes the new snapshot, and runs the callback if the snapshot changed. A non-nil err becomes the
// snapshot's error. change must not block.
func (w *Watch) update(err error, change func(s *state)) {
	w.mu.Lock()
	change(&w.state)
	before, next := w.published.Load(), w.state.snapshot()
	next.Err = before.Err
	if next.Healthy && errors.Is(err, ErrUnproven) {
		err = nil // only one of the two readers is unproven
	}
	if refusal := w.client.listErr.Load(); err == nil && refusal != nil && refusal != w.listErr {
		w.listErr, err = refusal, *refusal
	}
	switch {
	case err != nil:
		next.Err = err
	case next.Revision > 0 && errors.Is(next.Err, ErrPending):
		next.Err = nil
	}
	if !next.Healthy {
		next.Err = w.client.pool.withRefusal(next.Err)
	}
	w.published.Store(&next)
	w.state.history.record(next.Revision, w.state.newest)

	keys := w.state.takeChanges(next.History != before.History)
	changed := err != nil || !before.equal(next) || len(keys) > 0
	if changed && w.onChange != nil {
		w.waiting = append(w.waiting, Change{Status: next, Keys: keys})
	}
	w.announce()
	w.mu.Unlock()
}

// equal compares all fields except Proven, Responded and Values.
func (s *Snapshot) equal(o Snapshot) bool {
	return s.Revision == o.Revision && s.History == o.History && s.Healthy == o.Healthy && s.Confirmed == o.Confirmed &&
		s.Endpoint == o.Endpoint && s.ClusterID == o.ClusterID && s.Err == o.Err
}

func (w *Watch) where(m *member, since time.Time) Where {
	return Where{Cluster: w.cfg.Cluster, Endpoint: m.endpoint, Key: w.prefix, Elapsed: time.Since(since)}
}
