package harness_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestEachRivalHasItsOwnRecord(t *testing.T) {
	r := execute(t, threeMembers, plain(), func(w *harness.World) {
		w.StartManager()
		w.StartRival()
		w.StartRival()
		w.CloseRival()
		w.RequireFresh(w.Cluster("alpha"))
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
	require.Len(t, r.Record.Others, 2)
	for i, other := range append([]*record.Record{r.Record}, r.Record.Others...) {
		require.Equal(t, i+1, other.Manager)
		require.NotEmpty(t, other.Views)
		require.Len(t, other.Watches, 1, "each manager's own watch, as the member that serves it recorded it")
		require.Len(t, other.Tenures, 1)
		require.NotEmpty(t, other.Connections)
		require.NotEmpty(t, other.Traffic)
		require.Equal(t, r.Record.Commits, other.Commits)
	}
	require.Less(t, r.Record.Others[1].ManagerClosed, r.Record.ManagerClose, "the last one was closed first")
	require.Equal(t, 3, r.Record.Closings[1].Manager)
}

// A fault that targets one manager neither affects another manager nor raises the other manager's staleness limit.
func TestClientFaultAffectsOnlyOneManager(t *testing.T) {
	testutil.SkipIfShort(t)
	var cut *harness.Injection
	r := execute(t, threeMembers, counters.Polling(), func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager()
		w.StartRival()
		cut = w.Inject(fault.BlackholeManager(alpha, 2))
		w.Sleep(10 * w.Bounds().FaultEstimate())
		cut.RequireCalm("alpha")
		require.True(t, !w.Lost(alpha.Name(), record.Outage))
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
	rival := r.Record.Others[0]
	blind := func(l record.Limit) bool { return l.Of == record.Outage }
	require.False(t, slices.ContainsFunc(r.Record.Allowed(r.Record.Tenures[0]), blind))
	require.True(t, slices.ContainsFunc(rival.Allowed(rival.Tenures[0]), blind))
	stale := func(r *record.Record) (worst time.Duration) {
		for _, p := range r.Staleness(r.Tenures[0]) {
			worst = max(worst, p.Staleness)
		}
		return worst
	}
	require.Greater(t, stale(rival), 9*r.Record.Bounds().FaultEstimate())
	require.Less(t, stale(r.Record), r.Record.Bounds().FaultEstimate())
}

func TestRivalFailureNamesTheRival(t *testing.T) {
	c := plain()
	c.New = func(s harness.Setup) (harness.Manager, error) {
		m, err := plain().New(s)
		if s.Number < 2 {
			return m, err
		}
		return viewStub{m, func(cluster string) (harness.View, bool) {
			v, ok := m.View(cluster)
			v.Facts = harness.Facts{{Kind: "counter", Name: "two"}: "7"} // never written
			return v, ok
		}}, err
	}
	r := execute(t, oneMember, c, func(w *harness.World) {
		w.StartManager()
		w.StartRival()
	})
	require.Equal(t, record.Failed, r.Outcome)
	var failures []string
	for _, v := range r.Failed() {
		failures = append(failures, v.Check+": "+v.Evidence)
	}
	require.Contains(t, failures[0], "manager 2", failures)
}

func TestRivalRequiresFirstManager(t *testing.T) {
	for why, body := range map[string]func(w *harness.World){
		"StartRival before StartManager": func(w *harness.World) { w.StartRival() },
		"CloseRival before StartRival": func(w *harness.World) {
			w.StartManager()
			w.CloseRival()
		},
		"the scenario starts its manager twice": func(w *harness.World) {
			w.StartManager()
			w.StartManager()
		},
	} {
		r := execute(t, oneMember, plain(), body)
		require.Equal(t, record.NotJudged, r.Outcome, why)
		require.Contains(t, r.Cause, why)
	}
}

// claimerStub is a manager whose Claims method returns the lock claims that the test has set.
type claimerStub struct {
	harness.Manager
	mu     *sync.Mutex
	claims *[]harness.Claim
}

func (c claimerStub) Claims(string) []harness.Claim {
	c.mu.Lock()
	defer c.mu.Unlock()
	return *c.claims
}

// claimPusherStub is a claimerStub that pushes its claims too.
type claimPusherStub struct {
	claimerStub
	push *func(string, []harness.Claim)
}

func (p claimPusherStub) PushClaims(f func(string, []harness.Claim)) { *p.push = f }

// recordClaims runs a manager that claims a lock for three polling intervals of the harness, starting halfway between two polls. It returns
// the recorded claims and the polling interval. If pushes is set, the manager also pushes its claims. If until is not nil, it gives the
// time at which the claim expires.
func recordClaims(t *testing.T, pushes bool, until func(now time.Time) time.Time) (claimed []record.Ownership, observe time.Duration) {
	t.Helper()
	workload := counters.Workload()
	lock := harness.Lock{Subject: harness.Subject{Kind: "lock", Name: "l"}, Prefix: "/l/"}
	workload.SetLocks(lock)
	var mu sync.Mutex
	var claims []harness.Claim
	var push func(string, []harness.Claim)
	c := plain()
	c.Workloads = []*harness.Workload{workload}
	c.New = func(s harness.Setup) (harness.Manager, error) {
		m, err := plain().New(s)
		asked := claimerStub{m, &mu, &claims}
		if pushes {
			return claimPusherStub{asked, &push}, err
		}
		return asked, err
	}
	r := execute(t, oneMember, c, func(w *harness.World) {
		observe = w.Timing().Observe
		w.StartManager()
		set := func(all ...harness.Claim) {
			mu.Lock()
			claims = all
			mu.Unlock()
			if push != nil {
				push("alpha", all)
			}
		}
		claim := harness.NewClaim(lock, "/l/1", 1)
		if until != nil {
			claim.Until = until(time.Now())
		}
		w.Sleep(observe / 2)
		w.Note("begin")
		set(claim)
		w.Sleep(observe * 3)
		w.Note("end")
		set()
		w.Sleep(observe * 3)
	})
	return r.Record.Owned, observe
}

func TestPolledClaimSpansItsObservations(t *testing.T) {
	claims, observe := recordClaims(t, false, nil)
	require.Len(t, claims, 1)
	require.Equal(t, 2*observe, claims[0].To-claims[0].From, "two looks less than four, which it would take to see all of it")
	require.Zero(t, claims[0].From%observe)
}

func TestPushedClaimHasExactDuration(t *testing.T) {
	claims, observe := recordClaims(t, true, nil)
	require.Len(t, claims, 1)
	require.Equal(t, 3*observe, claims[0].To-claims[0].From)
	require.Negative(t, claims[0].Until)
}

func TestClaimExpiresAtUntil(t *testing.T) {
	var limit time.Time
	claims, observe := recordClaims(t, true, func(now time.Time) time.Time {
		limit = now.Add(time.Duration(1.5 * float64(50*time.Millisecond)))
		return limit
	})
	require.Len(t, claims, 1)
	require.Equal(t, observe, claims[0].Until-claims[0].From, "half a look has passed when it is claimed")
	require.Greater(t, claims[0].To, claims[0].Until)
}

func TestPanicInClaimsIsReported(t *testing.T) {
	workload := counters.Workload()
	workload.Locks = []harness.Lock{{Subject: harness.Subject{Kind: "lock", Name: "l"}, Prefix: "/l/"}}
	c := plain()
	c.Workloads = []*harness.Workload{workload}
	c.New = func(s harness.Setup) (harness.Manager, error) {
		m, err := plain().New(s)
		return panickingClaimer{m}, err
	}
	r := execute(t, oneMember, c, startManager)
	require.Contains(t, requireFailure(t, r, "honesty"), "Claims panicked: no claims here")
}

type panickingClaimer struct{ harness.Manager }

func (panickingClaimer) Claims(string) []harness.Claim { panic("no claims here") }

func TestUnclaimedLockFailsRun(t *testing.T) {
	workload := counters.Workload()
	workload.Locks = []harness.Lock{{Subject: harness.Subject{Kind: "lock", Name: "l"}, Prefix: "/l/"}}
	c := plain()
	c.Workloads = []*harness.Workload{workload}
	c.New = func(s harness.Setup) (harness.Manager, error) {
		m, err := plain().New(s)
		return claimerStub{m, &sync.Mutex{}, &[]harness.Claim{}}, err
	}
	r := execute(t, oneMember, c, func(w *harness.World) {
		w.StartManager()
		w.RequireOwner(w.Cluster("alpha"))
	})
	require.Contains(t, requireFailure(t, r, "owner"), "no client claims lock l")
}

var _ harness.ClaimPusher = claimPusherStub{}

// The harness tells managers apart by their dial options, so each manager must keep its own options after a reload. World.Manage reloads
// only the first manager.
func TestEachManagerKeepsItsDialOptions(t *testing.T) {
	c := plain()
	var mu sync.Mutex
	applied := map[int]int{}
	c.New = func(s harness.Setup) (harness.Manager, error) {
		m, err := plain().New(s)
		return applyCounter{m, func() {
			mu.Lock()
			defer mu.Unlock()
			applied[s.Number]++
		}}, err
	}
	r := execute(t, oneMember, c, func(w *harness.World) {
		w.StartManager()
		w.StartRival()
		w.Manage()
		w.Manage(w.Cluster("alpha"))
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
	require.Equal(t, map[int]int{1: 3, 2: 1}, applied, "a reload is the first manager's")
	require.Len(t, r.Record.Tenures, 2)
	require.Len(t, r.Record.Others[0].Tenures, 1)
}

type applyCounter struct {
	harness.Manager
	onApply func()
}

func (a applyCounter) Apply(ctx context.Context, targets []harness.Target) error {
	a.onApply()
	return a.Manager.Apply(ctx, targets)
}
