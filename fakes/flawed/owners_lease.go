package flawed

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
)

// ownerTraits are the mistakes that a lock owner can be given. The zero value has none.
type ownerTraits struct {
	// ttlFromResponse counts the TTL from when the response arrives instead of when the request is sent.
	ttlFromResponse bool
	// ignoresExpiry keeps claiming the lock until etcd responds that the lease is gone, however long that takes.
	ignoresExpiry bool
	// waitsWithoutLease keeps waiting for the lock after its lease, and with it its key, is gone.
	waitsWithoutLease bool
	// skipsQueue claims as soon as its key is written, even if an older key exists.
	skipsQueue bool
	// keepsClaim keeps claiming the lock after its session has ended.
	keepsClaim bool
	// contendsOnce does not contend again when a session has ended.
	contendsOnce bool
	// quitsOnError renews often, and gives up as soon as one renewal fails, however much of the TTL is left.
	quitsOnError bool
}

// byLease takes ownership through successive sessions. Each has its own lease, so a late revocation of the previous lease cannot affect it.
func byLease(t ownerTraits) func(harness.Setup) ownFunc {
	return func(setup harness.Setup) ownFunc {
		return func(ctx context.Context, client *clientv3.Client, l harness.Lock, owns func(bool)) error {
			for ctx.Err() == nil {
				s := session{
					traits: t, setup: setup, client: client, lock: l, claim: owns,
					id: clientv3.LeaseID(setup.Rand()*(1<<62)) + 1,
				}
				s.hold(ctx)
				s.release()
				if t.contendsOnce {
					<-ctx.Done()
				}
				pauseFor(ctx, setup.Timing.Election/2)
			}
			return nil
		}
	}
}

// session is one attempt to own a lock, with its own lease and key. Its function claim reports to the harness whether it owns the lock.
type session struct {
	traits ownerTraits
	setup  harness.Setup
	client *clientv3.Client
	lock   harness.Lock
	claim  func(bool)
	id     clientv3.LeaseID
	// until is the earliest time the lease may expire; zero until the grant is confirmed. gone means that the lease no longer exists.
	until time.Time
	gone  bool
	owns  bool
}

func (s *session) key() string { return fmt.Sprintf("%s%x", s.lock.Prefix, int64(s.id)) }

// hold creates the lease and keeps it; it writes the key, waits until it is the oldest, and then claims the lock. It returns when the
// lease may have expired or is gone, or ctx has ended.
func (s *session) hold(ctx context.Context) {
	t := s.setup.Timing
	// An unanswered grant may still take effect later, so retry with the same lease ID.
	for !s.renew(ctx) {
		if s.gone || ctx.Err() != nil {
			return
		}
		pauseFor(ctx, t.Election/2)
	}
	written, every := false, t.LeaseTTL/3
	if s.traits.quitsOnError {
		every = t.Election
	}
	renew := time.Now().Add(every)
	for ctx.Err() == nil && !s.mayHaveExpired() {
		next := renew
		switch {
		case !time.Now().Before(renew):
			switch {
			case s.renew(ctx):
				if written && s.deleted(ctx) {
					return
				}
				renew = time.Now().Add(every)
			case s.gone && (s.owns || !s.traits.waitsWithoutLease) || s.traits.quitsOnError:
				return
			default:
				renew = time.Now().Add(t.Election / 2)
			}
			continue
		case !written:
			written = s.write(ctx)
		case !s.owns:
			if s.owns = s.traits.skipsQueue || s.isOldest(ctx); s.owns {
				s.claim(true)
			}
		}
		if again := time.Now().Add(t.Election); !s.owns && again.Before(next) {
			next = again
		}
		if !s.ignoresExpiry() && s.until.Before(next) {
			next = s.until
		}
		pauseFor(ctx, time.Until(next))
	}
}

// mayHaveExpired reports whether the lease may have expired.
func (s *session) mayHaveExpired() bool { return !s.ignoresExpiry() && !time.Now().Before(s.until) }

// ignoresExpiry reports whether the session ignores the lease's expiry time.
func (s *session) ignoresExpiry() bool {
	return s.traits.ignoresExpiry || s.traits.waitsWithoutLease && !s.owns
}

// requestContext returns the context for a request. It ends after the request timeout, or earlier if the lease may have expired.
func (s *session) requestContext(ctx context.Context) (context.Context, context.CancelFunc) {
	end := time.Now().Add(s.setup.Timing.RequestTimeout)
	if !s.ignoresExpiry() && !s.until.IsZero() && s.until.Before(end) {
		end = s.until
	}
	return context.WithDeadline(ctx, end)
}

// renew grants the lease if necessary and renews it once. It records the new expiry time, or that the lease is gone.
func (s *session) renew(ctx context.Context) bool {
	ctx, cancel := s.requestContext(ctx)
	defer cancel()
	if s.until.IsZero() {
		if err := grantOnce(ctx, s.client, s.id, s.setup.Timing.LeaseTTL); err != nil {
			return false
		}
	}
	counted := time.Now()
	ttl, err := keepAliveOnce(ctx, s.client, s.id)
	if err != nil {
		s.gone = errors.Is(err, rpctypes.ErrLeaseNotFound)
		return false
	}
	if s.traits.ttlFromResponse {
		counted = time.Now()
	}
	s.until = counted.Add(ttl)
	return true
}

// write puts the key under the lease, if it does not exist yet.
func (s *session) write(ctx context.Context) bool {
	ctx, cancel := s.requestContext(ctx)
	defer cancel()
	_, err := s.client.Txn(ctx).
		If(clientv3.Compare(clientv3.CreateRevision(s.key()), "=", 0)).
		Then(clientv3.OpPut(s.key(), fmt.Sprintf("manager %d", s.setup.Number), clientv3.WithLease(s.id))).
		Commit()
	return err == nil
}

// deleted reports whether the key is gone while its lease is valid, as after a manual delete. A renewal does not reveal that.
func (s *session) deleted(ctx context.Context) bool {
	ctx, cancel := s.requestContext(ctx)
	defer cancel()
	resp, err := s.client.Get(ctx, s.key())
	return err == nil && len(resp.Kvs) == 0
}

// isOldest reports whether the key is the oldest. If so, it remains the oldest for as long as it exists.
func (s *session) isOldest(ctx context.Context) bool {
	ctx, cancel := s.requestContext(ctx)
	defer cancel()
	resp, err := s.client.Get(ctx, s.lock.Prefix, clientv3.WithFirstCreate()...)
	return err == nil && len(resp.Kvs) > 0 && string(resp.Kvs[0].Key) == s.key()
}

// release ends the claim, then revokes the lease through any member that responds in time. Failing that, the lease expires.
func (s *session) release() {
	if !s.traits.keepsClaim {
		s.claim(false)
	}
	timeout := s.setup.Timing.RequestTimeout
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for ctx.Err() == nil {
		attempt, done := context.WithTimeout(ctx, timeout/time.Duration(2*max(1, len(s.client.Endpoints()))))
		err := revokeOnce(attempt, s.client, s.id)
		done()
		if err == nil {
			return
		}
		pauseFor(ctx, s.setup.Timing.Heartbeat)
	}
}
