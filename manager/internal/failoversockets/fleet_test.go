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

// pairsPerMember is how many plain subjects begin on each member, and how many protected ones.
const pairsPerMember = 3

type fleet []*subject

// startFleet leaves nothing to the load balancer: a subject learns the other endpoints only once all its streams are open.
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

// watching returns the subjects whose busy watch is open.
func (f fleet) watching() fleet {
	return f.filter(func(s *subject) bool { return !s.busy.hasEnded() })
}

// on returns the subjects whose busy watch is open, and got its latest event from m.
func (f fleet) on(m *member) fleet {
	return f.watching().filter(func(s *subject) bool { return s.busy.memberID.Load() == m.id })
}

// behind returns the subjects whose busy watch has not reached a revision.
func (f fleet) behind(revision int64) fleet {
	return f.filter(func(s *subject) bool { return s.busy.revision.Load() < revision })
}

func (f fleet) awaitRevision(t *testing.T, revision int64) {
	t.Helper()
	testutil.Eventually(t, "the open watches catch up", func() bool { return len(f.watching().behind(revision)) == 0 })
}

// checkLosses completes all watches and locks. It logs each loss of a plain subject, and fails the test for each of a protected one.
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
