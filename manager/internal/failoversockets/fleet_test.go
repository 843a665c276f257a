package failover_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// pairsPerMember is how many pairs of test clients begin on each member. One client of a pair uses failover.Protect, and one does not.
const pairsPerMember = 3

type fleet []*subject

// startFleet starts pairsPerMember plain and protected clients on each member. A client gets the other members' endpoints only after its
// streams are open, so that gRPC's load balancer cannot choose the member of a stream.
func startFleet(t *testing.T, o *operator) (f fleet) {
	for _, m := range o.members {
		for i := range pairsPerMember {
			f = append(f, startSubject(t, o, m, fmt.Sprintf("plain-%s-%d", m.Name, i), false))
			f = append(f, startSubject(t, o, m, fmt.Sprintf("protected-%s-%d", m.Name, i), true))
		}
	}

	testutil.Eventually(t, "all watches are open", func() bool {
		return int(sumMetrics(t, o.endpoints())["etcd_debugging_mvcc_watcher_total"]) == watchesPerSubject*len(f)
	})

	for _, s := range f {
		s.client.SetEndpoints(o.endpoints()...)
	}
	return f
}

func (f fleet) filter(keep func(*subject) bool) fleet {
	return slices.DeleteFunc(slices.Clone(f), func(s *subject) bool { return !keep(s) })
}

func (f fleet) split() (plain, protected fleet) {
	plain = f.filter(func(s *subject) bool { return !s.isProtected })
	protected = f.filter(func(s *subject) bool { return s.isProtected })
	return plain, protected
}

// watching returns the clients whose watch of busyKey is still open.
func (f fleet) watching() fleet {
	return f.filter(func(s *subject) bool { return !s.busy.hasEnded() })
}

// on returns the clients whose watch of busyKey is still open and got its latest event from the member m.
func (f fleet) on(m *member) fleet {
	return f.watching().filter(func(s *subject) bool { return s.busy.memberID.Load() == m.id })
}

// behind returns the clients whose watch of busyKey has not reached revision.
func (f fleet) behind(revision int64) fleet {
	return f.filter(func(s *subject) bool { return s.busy.revision.Load() < revision })
}

func (f fleet) awaitRevision(t *testing.T, revision int64) {
	t.Helper()
	testutil.Eventually(t, "the open watches catch up", func() bool { return len(f.watching().behind(revision)) == 0 })
}

// checkLosses writes the last value to the watched keys and releases all locks. It then checks whether each client has lost a watch, its
// wait for a lock, or its session. A loss fails the test if the client uses failover.Protect, and is only logged otherwise.
func (f fleet) checkLosses(t *testing.T, o *operator) {
	via := o.leader()
	o.put(via, key, lastValue)
	o.put(via, busyKey, lastValue)
	for _, s := range f {
		s.releaseLock(t, via)
	}

	f.check(t, "quiet watch", func(s *subject, ctx context.Context) error { return s.quiet.await(ctx) })
	f.check(t, "busy watch", func(s *subject, ctx context.Context) error { return s.busy.await(ctx) })
	f.check(t, "lock", func(s *subject, ctx context.Context) error { return s.lock.await(ctx) })
	f.check(t, "session", (*subject).awaitNextRenewal)
}

func (f fleet) check(t *testing.T, what string, await func(*subject, context.Context) error) {
	ctx := bounded(t)
	var plain, protected atomic.Int64
	var checks sync.WaitGroup
	for _, s := range f {
		checks.Go(func() {
			err := await(s, ctx)
			switch {
			case err == nil:
			case s.isProtected:
				protected.Add(1)
				t.Errorf("%s lost its %s: %v", s.name, what, err)
			default:
				plain.Add(1)
				t.Logf("%s lost its %s: %v", s.name, what, err)
			}
		})
	}
	checks.Wait()

	t.Logf("%s: lost by %d plain and %d protected clients, of %d each", what, plain.Load(), protected.Load(), len(f)/2)
}
