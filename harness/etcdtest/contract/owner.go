package contract

import (
	"context"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

// NewElection turns the adapter of [TestElection] into a candidate, as [NewCache] does for a cache. Stormwatch finds the election's keys
// and its TTL itself. It calls leads every 50 ms, so leads must not block.
func NewElection(name string, start func(p Process) (leads func() bool, stop func() error, err error)) harness.Candidate {
	return newOwner(name, start == nil, func(s *supervisor, lock harness.Lock) harness.Manager {
		s.starter = electionStarter(start)
		return &elector{supervisor: s, lock: lock}
	})
}

// NewLock turns the adapter of [TestLock] into a candidate, as [NewElection] does for an election. Each instance takes the lock, holds it
// until it is lost, calls unlock, and begins again.
//
// If the lock has no channel lost, its holder cannot know when to stop. Stormwatch then ends the holder's work when its key is gone, or
// shortly before its lease can expire.
func NewLock(name string, start func(p Process) (lock LockFunc, stop func() error, err error)) harness.Candidate {
	return newOwner(name, start == nil, func(s *supervisor, lock harness.Lock) harness.Manager {
		h := &holder{supervisor: s, lock: lock}
		s.starter = lockStarter(start, h)
		return h
	})
}

// newOwner returns a candidate of [harness.NewOwner] whose code runs under a supervisor. withClaims adds the claims to that supervisor.
func newOwner(name string, lacksStart bool, withClaims func(*supervisor, harness.Lock) harness.Manager) harness.Candidate {
	c := harness.NewOwner(name, harness.Mirror{})
	c.FixedIntervals = true
	c.Timing = func(bound.Manager) bound.Manager { return bound.Manager{LeaseTTL: defaultTTL} }
	c.New = func(setup harness.Setup) (harness.Manager, error) {
		if lacksStart {
			return nil, errNoAdapter
		}
		s := new(supervisor)
		_, err := s.open(setup)
		return withClaims(s, setup.Workload.Locks[0]), err
	}
	return c
}

// elector is the [harness.Claimer] behind NewElection. The harness polls it, and counts a claim only from the first poll that returns it to
// the last, so a clean handover never looks like an overlap.
type elector struct {
	*supervisor
	lock harness.Lock
}

// Claims returns a claim if the cluster's running component leads. The claim names only the lock's prefix, so the harness finds its keys
// and leases itself.
func (e *elector) Claims(cluster string) []harness.Claim {
	running, isRunning := e.running.Load(cluster)
	if !isRunning || !running.(*life).leads() {
		return nil
	}
	return []harness.Claim{harness.NewClaim(e.lock, e.lock.Prefix, 0)}
}

// holder is the [harness.ClaimPusher] behind NewLock. It calls the lock itself, so it knows exactly when each claim begins and ends.
type holder struct {
	*supervisor
	harness.ClaimSet
	lock      harness.Lock
	noteBlind sync.Once
}

func (*holder) guard(f func())  { f() }
func (*holder) onRetry(*locker) {}
func (*holder) onFailedUnlock() {}

func (h *holder) work(wanted context.Context, l *locker, g grant) (isLost bool) {
	if !g.isWanted {
		return false
	}
	owns := h.Owns(l.process.cluster, h.lock)
	owns(true)
	defer owns(false)

	if g.lost == nil {
		return h.awaitMissingKey(wanted, l.process.cluster)
	}
	select {
	case <-wanted.Done():
		return false
	case <-g.lost:
		return true
	}
}

// awaitMissingKey blocks until the instance has no key of the lock or is about to lose it, but for at least a second. It returns false if
// ctx ends first.
func (h *holder) awaitMissingKey(ctx context.Context, cluster string) (isMissing bool) {
	began := time.Now()
	err := runstate.PollUntil(ctx, h.timing.Observe, func() bool {
		return time.Since(began) >= time.Second && !h.host.HasSafeLockKey(cluster)
	})
	if err != nil {
		return false
	}
	h.noteBlind.Do(func() {
		h.host.NoteUntested(runstate.Owner, "whether the holder steps down: the lock has no way to report its loss, "+
			"so Stormwatch ended the work itself")
	})
	return true
}
