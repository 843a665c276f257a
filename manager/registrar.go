package manager

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"

	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/manager/guard"
)

// registrar maintains the registration in one cluster.
type registrar struct {
	cfg    Config
	log    *zap.Logger
	client *guard.Client

	// registered is closed, by markRegistered, when the keys were written for the first time, or when it is known that there are none to
	// write.
	registered     chan struct{}
	markRegistered func()
	// stopped is closed when run has ended: from then on this registrar writes nothing.
	stopped chan struct{}
	// lease is the most recently requested lease; former holds the unrevoked leases of earlier registrations. Only run writes them. Only
	// withdraw reads them, after stopped is closed.
	lease  *lease
	former []*lease

	// mu guards the fields below.
	mu sync.Mutex
	// wanted is the registration to maintain. cancel cancels the work on the previous one.
	wanted Registration
	cancel context.CancelFunc
}

func newRegistrar(cfg Config, cluster string, client *guard.Client) *registrar {
	registered := make(chan struct{})
	return &registrar{
		cfg: cfg, log: cfg.Logger.With(zap.String("cluster", cluster)), client: client, wanted: cfg.Registration,
		registered: registered, markRegistered: sync.OnceFunc(func() { close(registered) }), stopped: make(chan struct{}),
	}
}

// replace sets a new registration to maintain. It does not block.
func (r *registrar) replace(to Registration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wanted = to
	if r.cancel != nil {
		r.cancel()
	}
}

// next returns the registration to maintain, and a context that ends when it is replaced.
func (r *registrar) next(ctx context.Context) (context.Context, context.CancelFunc, Registration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	ctx, r.cancel = context.WithCancel(ctx)
	return ctx, r.cancel, r.wanted
}

// run maintains the wanted registration until ctx ends. It starts after its predecessor has stopped writing the same keys.
func (r *registrar) run(ctx context.Context, predecessor <-chan struct{}) {
	defer close(r.stopped)
	select {
	case <-predecessor:
	case <-ctx.Done():
	}
	for ctx.Err() == nil {
		serving, end, wanted := r.next(ctx)
		r.serve(serving, wanted)
		end()
	}
}

// serve registers and refreshes the registration until ctx ends. The keys of a former registration stay until the new ones are written, so
// that the instance is always registered.
func (r *registrar) serve(ctx context.Context, wanted Registration) {
	if r.lease != nil && !r.lease.registration.same(wanted) {
		r.former = append(r.former, r.lease)
		r.lease = nil
	}
	retry := guard.Backoff{Base: r.cfg.Watch.BackoffBase, Limit: r.cfg.Watch.BackoffCap, Rand: r.cfg.Rand}
	for ctx.Err() == nil {
		wait := r.cfg.RefreshInterval
		if wanted.empty() || r.register(ctx, wanted) {
			retry.Reset()
			r.markRegistered()
			r.dropFormer(ctx)
		} else {
			wait = retry.Next() // the lease may not have expired yet
		}
		guard.Pause(ctx, wait)
	}
}

// register grants a lease unless there is one, refreshes it and writes the keys. If the lease is lost, the next call grants a new one.
func (r *registrar) register(ctx context.Context, wanted Registration) bool {
	if r.lease == nil {
		// The id is not drawn from Config.Rand: two instances with the same source of jitter must not share a lease.
		r.lease = &lease{id: rand.Int64N(1<<62) + 1, ttl: r.cfg.LeaseTTL, registration: wanted}
	}
	if !r.lease.granted {
		if r.try(ctx, "grant lease", r.lease, r.lease.grant) != nil {
			return false
		}
		r.lease.granted = true
	}
	err := r.try(ctx, "register", r.lease, r.lease.refresh)
	if leaseLost(err) {
		r.log.Warn("registration lost its lease", guard.Where{Key: wanted.name()}.FieldsOf(err)...)
		r.lease = nil
	}
	return err == nil
}

// dropFormer revokes the leases of former registrations. A lease that cannot be revoked now is tried again later, or expires meanwhile,
// since it is no longer refreshed.
func (r *registrar) dropFormer(ctx context.Context) {
	r.former = slices.DeleteFunc(r.former, func(l *lease) bool {
		return r.try(ctx, "revoke lease", l, l.revoke) == nil
	})
}

// try makes a request through one member after another, each with its own timeout, so that a hung member costs one try and not the lease.
// It stops if the lease does not exist.
func (r *registrar) try(ctx context.Context, op string, l *lease, call guard.Call) error {
	attempts := r.client.Attempts(op, l.registration.name())
	var err error
	for n := range r.cfg.RegisterTries {
		if n > 0 && !guard.Pause(ctx, r.cfg.RegisterPause) {
			return ctx.Err()
		}
		err = attempts.Next(ctx, r.cfg.RegisterTimeout, call)
		if err == nil || leaseLost(err) || ctx.Err() != nil {
			return err
		}
		r.log.Warn("registration is delayed", guard.Where{Key: l.registration.name()}.FieldsOf(err)...)
	}
	return err
}

// withdraw revokes the lease and former ones, so that the keys under them are deleted at once. It blocks no longer than
// ctx. Keys whose lease could not be revoked by then expire with it.
func (r *registrar) withdraw(ctx context.Context) {
	leases := r.former
	if r.lease != nil {
		leases = append(leases, r.lease)
	}
	var revoking sync.WaitGroup
	for _, l := range leases {
		revoking.Go(func() {
			if err := r.revoke(ctx, l); err != nil && l.granted {
				r.log.Warn("registration remains until its lease expires",
					guard.Where{Key: l.registration.name()}.FieldsOf(err, zap.Duration("ttl", r.cfg.LeaseTTL))...)
			}
		})
	}
	revoking.Wait()
}

// revoke asks all members at once to revoke a lease, so that silent ones do not delay it. That does no harm, since a lease can be revoked
// only once. If all fail, it tries again after RegisterPause until ctx ends. A lease whose grant was never confirmed may still exist, but
// is worth only one try.
func (r *registrar) revoke(ctx context.Context, l *lease) error {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	for {
		members := len(r.client.Endpoints())
		attempts, errs := r.client.Attempts("revoke lease", l.registration.name()), make(chan error, members)
		for range members {
			wg.Go(func() { errs <- attempts.Next(ctx, r.cfg.RegisterTimeout, l.revoke) })
		}
		var err error
		for range members {
			if err = <-errs; err == nil {
				return nil
			}
		}
		if !l.granted || !guard.Pause(ctx, r.cfg.RegisterPause) {
			return err
		}
	}
}
