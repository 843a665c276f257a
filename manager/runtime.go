package manager

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/manager/guard"
)

// runtime is everything the manager holds for one cluster.
type runtime struct {
	target       Target
	closeTimeout time.Duration
	client       *guard.Client
	watches      []*guard.Watch
	registrar    *registrar
	// gate is shut when the runtime must stop. dial and http serve the handles; see Cluster.
	gate *gate
	dial dialFunc
	http *sharedHTTP
	// done is closed when the runtime has shut down completely.
	done chan struct{}

	// mu guards the fields below.
	mu     sync.Mutex
	latest View
	// reachedAt is when each watch reached its revision. baseHistory is the History of the predecessor's last view, or one more if the
	// cluster was restored since: the client counts from zero.
	reachedAt   map[string]time.Time
	baseHistory int
}

// startRuntime starts managing a cluster. Its registration waits until the predecessor's has stopped writing; a closed channel means that
// there is no predecessor. The caller holds the manager's lock.
func startRuntime(m *Manager, state *clusterState, target Target, predecessor <-chan struct{}) (*runtime, error) {
	cfg := m.cfg
	network, gate := newNetwork(cfg.Watch.DialTimeout, target), newGate()
	client, err := guard.Open(guard.Config{
		Cluster:     target.Cluster,
		Endpoints:   target.Endpoints,
		TLS:         target.TLS,
		Credentials: network.credentials(),
		Username:    target.Username,
		Password:    target.Password,
		DialOptions: append(network.dialOptions(), target.DialOptions...),
		Options:     cfg.Watch,
		Logger:      cfg.Logger,
		Stats:       &state.stats,
		Rand:        cfg.Rand,
	})
	if err != nil {
		return nil, fmt.Errorf("cluster %q: %w", target.Cluster, err)
	}
	r := &runtime{
		target:       target,
		closeTimeout: cfg.CloseTimeout,
		client:       client,
		registrar:    newRegistrar(cfg, target.Cluster, client),
		gate:         gate,
		dial:         gate.dialer(network.dial),
		http:         newSharedHTTP(gate, network),
		done:         make(chan struct{}),
		latest:       newView(cfg.Prefixes, state.tenure),
		reachedAt:    make(map[string]time.Time),
	}
	for _, prefix := range cfg.Prefixes {
		r.watches = append(r.watches, client.Watch(prefix, func(s guard.Snapshot) { m.publish(r, prefix, s) }))
	}
	go r.registrar.run(gate.ctx, predecessor) // close waits for it
	return r, nil
}

// view returns the runtime's current view. A watch does not call back if only Proven has changed, so view reads Proven from the watches.
func (r *runtime) view() View {
	r.mu.Lock()
	v, histories := r.latest, r.baseHistory
	r.mu.Unlock()
	v.Prefixes = maps.Clone(v.Prefixes)
	for _, w := range r.watches {
		seen, now := v.Prefixes[w.Prefix()], w.Snapshot()
		// A snapshot that has not reached the view yet must not contribute its proof either.
		if seen.Revision == now.Revision && seen.History == now.History+histories {
			seen.Proven = now.Proven
			v.Prefixes[w.Prefix()] = seen
		}
	}
	return v
}

// update updates the view with a snapshot of one watch.
func (r *runtime) update(prefix string, s guard.Snapshot) View {
	r.mu.Lock()
	defer r.mu.Unlock()
	s.History += r.baseHistory
	if before := r.latest.Prefixes[prefix]; s.Revision != before.Revision || s.History != before.History {
		r.reachedAt[prefix] = time.Now()
	}
	r.latest = r.latest.with(prefix, s)
	return r.latest
}

// takeOver makes the successor's view continue from the current runtime's view. ok is false if it may not take over yet.
func (r *runtime) takeOver(current *runtime) (v View, ok bool) {
	old := current.view()
	current.mu.Lock()
	rose := maps.Clone(current.reachedAt)
	current.mu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	may, restored := r.latest.mayReplace(old, rose)
	if !may {
		return View{}, false
	}
	for _, s := range old.Prefixes {
		r.baseHistory = max(r.baseHistory, s.History)
	}
	if restored {
		r.baseHistory++
	}
	for prefix, s := range r.latest.Prefixes {
		s.History += r.baseHistory
		r.latest = r.latest.with(prefix, s)
	}
	return r.latest, true
}

// close closes the runtime, whose gate must be shut, and blocks until it has shut down: for at most CloseTimeout to revoke the lease and
// guard.CloseGrace to close the connections. If there is a successor, close first waits until it has registered, for at most half of
// CloseTimeout, so that the registration does not disappear in between.
func (r *runtime) close(successor *runtime) {
	defer close(r.done)
	for _, w := range r.watches {
		w.Close()
	}
	<-r.registrar.stopped
	ctx, cancel := context.WithTimeout(context.Background(), r.closeTimeout)
	defer cancel()
	if successor != nil {
		r.awaitRegistered(ctx, successor)
	}
	r.registrar.withdraw(ctx)
	// No call may use a closed client. All calls are canceled by now, and the gate admits no further ones.
	r.gate.wait()
	r.http.transport.CloseIdleConnections() // active connections were closed when their requests were canceled
	_ = r.client.Close()
}

func (r *runtime) awaitRegistered(ctx context.Context, successor *runtime) {
	ctx, cancel := context.WithTimeout(ctx, r.closeTimeout/2)
	defer cancel()
	select {
	case <-successor.registrar.registered:
	case <-successor.registrar.stopped:
	case <-ctx.Done():
	}
}
