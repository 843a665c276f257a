package harness_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/failpoint"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

// freezableManager is a manager whose views can be frozen. While they are frozen, View keeps returning the last view from before the
// freeze.
type freezableManager struct {
	harness.Manager

	mu     sync.Mutex
	frozen bool
	before harness.View
}

// freezableCandidate returns a candidate that wraps the manager of [plain], and the wrapper with which a test freezes that manager's views.
func freezableCandidate() (harness.Candidate, *freezableManager) {
	v := &freezableManager{}
	return wrapPlain(func(m harness.Manager) harness.Manager {
		v.Manager = m
		return v
	}), v
}

func (m *freezableManager) View(cluster string) (harness.View, bool) {
	now, ok := m.Manager.View(cluster)
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.frozen {
		m.before = now
	}
	return m.before, ok
}

func (m *freezableManager) setFrozen(frozen bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.frozen = frozen
}

// freezeFor freezes the views for d.
func (m *freezableManager) freezeFor(w *harness.World, d time.Duration) {
	m.setFrozen(true)
	w.Sleep(d)
	m.setFrozen(false)
}

// After a fault ends, a view has one failover bound to become fresh again, even if the fault was short. A view that needs longer fails.
func TestViewMustRecoverWithinBound(t *testing.T) {
	testutil.SkipIfShort(t)
	// late executes a run in which the view is frozen from the start of a short fault until some time after the heal. The function after
	// computes that time from the failover bound.
	late := func(after func(t time.Duration) time.Duration) *harness.Result {
		c, views := freezableCandidate()
		return execute(t, threeMembers, c, func(w *harness.World) {
			alpha := w.Cluster("alpha")
			w.StartManager(harness.WatchOn(alpha.Followers()[0]))
			views.setFrozen(true)
			hole := w.Inject(fault.Blackhole(harness.Ref{Cluster: "alpha", Member: harness.RoleWatched}))
			w.Sleep(2 * time.Second)
			hole.Heal()
			views.freezeFor(w, after(w.Bounds().FailoverBound(1)))
			w.Sleep(w.Bounds().FaultEstimate())
		})
	}
	r := late(func(t time.Duration) time.Duration { return t - 3*time.Second })
	require.Equal(t, record.Passed, r.Outcome, r.String())
	require.Greater(t, r.MaxStaleness, r.Record.Bounds().FailoverBound(1)-3*time.Second)

	// The view thaws 1 s before the failover window ends. But it has been frozen during the fault too, so its staleness exceeds the
	// failover bound.
	r = late(func(t time.Duration) time.Duration { return t - time.Second })
	require.Contains(t, requireFailure(t, r, "freshness"), "11.95s allowed from")
}

// Once the failover bound has passed since a fault began, the view must meet the steady-state limit, however long the fault lasts.
func TestFlappingDuringLongFaultFails(t *testing.T) {
	testutil.SkipIfShort(t)
	const hidden, times = 3 * time.Second, 3
	under := func(flapping bool) *harness.Result {
		c, views := freezableCandidate()
		return execute(t, threeMembers, c, func(w *harness.World) {
			alpha := w.Cluster("alpha")
			// The manager watches a follower, so the leader's hung disk delays the view only for the length of an election.
			w.StartManager(harness.WatchOn(alpha.Followers()[0]))
			hang := w.Inject(fault.HangDisk(alpha.Leader()))
			w.Sleep(2 * w.Bounds().FailoverBound(1))
			for range times {
				if flapping {
					views.freezeFor(w, hidden)
				}
				w.Sleep(10 * time.Second)
			}
			hang.Heal()
		})
	}
	require.Equal(t, record.Passed, under(false).Outcome)

	r := under(true)
	require.Contains(t, requireFailure(t, r, "freshness"), "had passed since HangDisk")
	hang := r.Record.Faults[0]
	stale := 0
	for _, p := range r.Record.Staleness(r.Record.Tenures[0]) {
		if p.Staleness > hidden/2 && p.At > hang.From+2*r.Record.Bounds().FailoverBound(1) && p.At < hang.To {
			stale++
		}
	}
	require.GreaterOrEqual(t, stale, times)
}

// An overloaded link serves clients only now and then, and the view gets a new failover bound after each such outage. RequireRecovery must
// still stop waiting for a view that never recovers.
func TestWaitEndsIfClusterKeepsDroppingOut(t *testing.T) {
	testutil.SkipIfShort(t)
	const link, flaps = "stormwatch/alpha/m1/client-write", 100
	c, views := freezableCandidate()
	r := execute(t, oneMember, c, func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager()
		views.setFrozen(true)
		slow := w.Inject(fault.SlowDisk(alpha.Leader(), time.Millisecond))
		stop, stopped := make(chan struct{}), make(chan struct{})
		w.Go(func(context.Context) {
			defer close(stopped)
			for range flaps {
				select {
				case <-stop:
					return
				case <-time.After(w.Bounds().FailoverBound(1) / 2):
				}
				assert.NoError(t, failpoint.Enable(link, `return("hang")`))
				<-time.After(w.Timing().RequestTimeout + time.Second)
				assert.NoError(t, failpoint.Disable(link))
			}
		})
		slow.RequireRecovery(alpha)
		close(stop)
		<-stopped
		views.setFrozen(false)
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
	require.Contains(t, r.Record.Transcript(record.TranscriptOptions{}), "again and again, the control client's reads from it fail")
	require.Less(t, r.Record.End, 20*r.Record.Bounds().FailoverBound(1))
}

// The start or end of a fault gives the view one failover bound, which includes one attempt for each silent member. The bounds of
// overlapping faults are not added: only the bound after the last start or end counts.
func TestOverlappingBoundsDoNotAddUp(t *testing.T) {
	testutil.SkipIfShort(t)
	with := func(c harness.Candidate) *harness.Result {
		return execute(t, threeMembers, c, func(w *harness.World) {
			alpha := w.Cluster("alpha")
			leader, follower := alpha.Leader(), alpha.Followers()[0]
			w.StartManager(harness.WatchOn(leader))
			w.Inject(fault.HangDisk(leader))
			w.Sleep(w.Timing().Election)
			hole := w.Inject(fault.Blackhole(follower))
			hole.RequireRecovery(alpha)
			hole.Heal()
			w.RequireFresh(alpha)
		})
	}
	r := with(scenarios.Reference())
	require.Equal(t, record.Passed, r.Outcome, r.String())
	require.Less(t, r.Bound, r.Record.Bounds().FailoverBound(2)+time.Second)
	require.Contains(t, requireFailure(t, with(plain()), "freshness"), "had passed since Blackhole")
}

// An outage may last longer than the TTL of the manager's lease. Nothing is required of the manager during the outage. After the heal, its
// view has one failover bound to become fresh.
func TestNoFailureWhileClusterIsUnreadable(t *testing.T) {
	testutil.SkipIfShort(t)
	for name, test := range map[string]struct {
		fault   func(harness.Referrer) fault.Fault
		members int
		commits bool
	}{
		"passes when all members are blackholed for a minute": {fault.Blackhole, 3, true},
		"passes when hung disks leave no quorum for a minute": {fault.HangDisk, 2, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := execute(t, threeMembers, scenarios.Reference(), func(w *harness.World) {
				alpha := w.Cluster("alpha")
				w.StartManager(harness.WatchOn(alpha.Leader()))
				hurt := append([]*harness.Member{alpha.Leader()}, alpha.Followers()...)[:test.members]
				var faults []*harness.Injection
				for _, m := range hurt {
					faults = append(faults, w.Inject(test.fault(m)))
				}
				w.Sleep(time.Minute)
				require.True(t, w.Lost(alpha.Name(), record.Outage))
				for _, f := range faults {
					f.Heal()
				}
				w.RequireFresh(alpha)
				w.Sleep(w.Timing().RequestTimeout)
				require.False(t, w.Lost(alpha.Name(), record.Outage))
			})
			require.Equal(t, record.Passed, r.Outcome, r.String())
			var blind time.Duration
			for _, l := range r.Record.Allowed(r.Record.Tenures[0]) {
				if l.Of == record.Outage {
					blind += l.To - l.From
				}
			}
			require.InDelta(t, 60, blind.Seconds(), 3)
			require.Equal(t, test.commits, r.MaxStaleness > 50*time.Second)
		})
	}
}

// If all members answer reads but fail a lease operation, the view must still be fresh, but the manager's own keys are not checked. The own
// keys are checked as long as one member still serves leases.
func TestKeysNotCheckedWhileLeasesFail(t *testing.T) {
	testutil.Long(t)
	method := func(name string) func(harness.Referrer) fault.Fault {
		return func(m harness.Referrer) fault.Fault { return fault.FailRequest(m, name) }
	}
	for name, fails := range map[string]func(harness.Referrer) fault.Fault{
		"skips own keys only if every member fails LeaseGrant": method("LeaseGrant"),
		"skips own keys only if every member fails Put":        method("Put"),
		"skips own keys only if every member drops renewals":   fault.DropKeepAlives,
	} {
		t.Run(name, func(t *testing.T) {
			for _, members := range []int{2, 3} {
				r := execute(t, threeMembers, scenarios.Reference(), func(w *harness.World) {
					w.StartManager()
					for _, m := range w.Cluster("alpha").Members()[:members] {
						w.Inject(fails(m))
					}
					w.Sleep(40 * time.Second)
				})
				require.Equal(t, record.Passed, r.Outcome, r.String())
				var vacant time.Duration
				for _, s := range r.Record.Disruptions("alpha").NoLease {
					vacant += s.Length()
				}
				if members < 3 {
					require.Zero(t, vacant)
				} else {
					require.Greater(t, vacant, 20*time.Second)
				}
			}
		})
	}
}

// A manager that has had time to discover a new member must use that member when the old members become unreachable. If the manager had no
// time, or never reads the member list, its view is unchecked until an old member is reachable again.
func TestDiscoverableNewMemberMustBeUsed(t *testing.T) {
	testutil.Long(t)
	// under executes a run that adds a second member, sleeps for the time that wait returns, and then blackholes the first member. If
	// reload is set, the manager is given the new endpoints before the blackhole.
	under := func(c harness.Candidate, wait func(bound.Bounds) time.Duration, reload bool) *harness.Result {
		return execute(t, oneMember, c, func(w *harness.World) {
			alpha := w.Cluster("alpha")
			w.StartManager()
			w.Inject(fault.AddMember(alpha))
			w.Sleep(wait(w.Bounds()))
			if reload {
				w.Manage(alpha)
			}
			hole := w.Inject(fault.Blackhole(alpha.Member("m1")))
			w.Sleep(2 * w.Bounds().FaultEstimate())
			hole.Heal()
			w.RequireFresh(alpha)
		})
	}
	atOnce := func(bound.Bounds) time.Duration { return 0 }
	inTime := func(b bound.Bounds) time.Duration { return b.Discovered() }
	syncs := func(c harness.Candidate) harness.Candidate {
		c.Timing = func(suggested bound.Manager) bound.Manager { return bound.Manager{Sync: suggested.Sync} }
		return c
	}

	for name, r := range map[string]*harness.Result{
		"freshness passes if the member joined too recently to be discovered": under(scenarios.Reference(), atOnce, false),
		"freshness passes if the manager has discovered the new member":       under(scenarios.Reference(), inTime, false),
		"freshness passes if a reload gave the manager the new member":        under(scenarios.Reference(), atOnce, true),
		"freshness passes if the manager never reads the member list":         under(plain(), inTime, false),
	} {
		// Only the gentleness check may fail, because the manager of plain() keeps a dead connection open.
		for _, v := range r.Failed() {
			require.Equal(t, "gentleness", v.Check, "%s: %s", name, r)
		}
		require.NotEqual(t, record.NotJudged, r.Outcome, "%s: %s", name, r)
	}
	claims := under(syncs(plain()), inTime, false)
	require.Equal(t, "freshness", claims.Failed()[0].Check, claims.String())
	require.Contains(t, claims.Failed()[0].Evidence, "2s allowed from", "it says that it reads the member list")
}

// A view may look fresh just after a fault begins, because it shows an update that was already in flight, and become stale only later. Even
// a brief run must then give the view the whole failover bound to recover.
func TestBriefRunAllowsFullRecoveryTime(t *testing.T) {
	c, views := freezableCandidate()
	s := harness.Scenario{Name: "test", Clusters: threeMembers, Body: func(w *harness.World) {
		alpha := w.Cluster("alpha")
		// The manager watches the follower that will not be isolated, so the fault does not affect it.
		w.StartManager(harness.WatchOn(alpha.Followers()[0]))
		cut := w.Inject(fault.Isolate(alpha.Followers()[1]))
		closing := time.AfterFunc(w.Timing().Election, func() { views.setFrozen(true) })
		opening := time.AfterFunc(6*w.Timing().Election, func() { views.setFrozen(false) })
		defer closing.Stop()
		defer opening.Stop()
		cut.RequireRecovery(alpha)
	}}
	timing := bound.Production()
	timing.Stay = 4 * timing.Election // the view is still frozen when this wait ends
	r := harness.Execute(t.Context(), virtual.New(t, 1), s, c, harness.Options{Seed: 1, Timing: &timing})
	require.Equal(t, record.Passed, r.Outcome, r.String())
	require.Greater(t, r.Recovery, 5*timing.Election)
	require.Less(t, r.Recovery, r.Bound)
}

// RequireCalm is no stricter than the freshness check, so it accepts any staleness that the check allows during the fault.
func TestRequireCalmAcceptsAllowedStaleness(t *testing.T) {
	c, views := freezableCandidate()
	r := execute(t, threeMembers, c, func(w *harness.World) {
		w.StartManager()
		lose := w.Inject(fault.LoseLease(w.Cluster("alpha")))
		views.freezeFor(w, 2*w.Timing().Election)
		lose.RequireCalm("alpha")
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
}
