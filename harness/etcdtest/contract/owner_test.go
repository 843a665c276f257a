package contract_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bench"
	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/report/explain/snippets"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

type electionAdapter = func(contract.Process) (leads func() bool, stop func() error, err error)

// term competes once for a leadership, and reports when it begins and ceases to lead.
type term func(ctx context.Context, p contract.Process, leads func(bool)) error

// repeating returns an election that repeats each term in a loop of its own. It reports what the last one says.
func repeating(terms ...term) electionAdapter {
	return func(p contract.Process) (func() bool, func() error, error) {
		leads := make([]atomic.Bool, len(terms))
		for i, one := range terms {
			go snippets.Retry(p.Context, func(ctx context.Context) error { return one(ctx, p, leads[i].Store) })
		}
		return leads[len(terms)-1].Load, nil, nil
	}
}

// byDeadline is a term that ends before its lease can expire. The lock is the single key.
func byDeadline(key string, ttl func(offered time.Duration) time.Duration) term {
	return func(ctx context.Context, p contract.Process, leads func(bool)) error {
		return snippets.Lead(ctx, p.Client, key, ttl(p.TTL), func(ctx context.Context) {
			leads(true)
			<-ctx.Done()
			leads(false)
		})
	}
}

func asOffered(ttl time.Duration) time.Duration { return ttl }

// bySession is a term that ends some time after its session.
func bySession(name string, overtime time.Duration) term {
	return func(ctx context.Context, p contract.Process, leads func(bool)) error {
		session, err := concurrency.NewSession(p.Client, concurrency.WithTTL(10))
		if err != nil {
			return err
		}
		defer session.Close()
		if err := snippets.Campaign(ctx, p.Client, concurrency.NewElection(session, name), p.Addr); err != nil {
			return err
		}
		leads(true)
		defer leads(false)
		select {
		case <-ctx.Done():
		case <-session.Done():
			snippets.Pause(ctx, overtime)
		}
		return nil
	}
}

func runScenario(t *testing.T, name string, c harness.Candidate, seed uint64) *harness.Result {
	t.Helper()
	testutil.SkipIfShort(t)
	s, err := scenarios.Find(name)
	require.NoError(t, err)
	if c.Client == nil {
		c.Client = harness.RecommendedSettings
	}
	return harness.Execute(t.Context(), virtual.New(t, seed), s, c, harness.Options{Seed: seed})
}

func problemsOf(r *harness.Result) (names []string) {
	for _, v := range r.Failed() {
		if name := rank.FullName(v); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

func TestOwnerDeclaresNothing(t *testing.T) {
	double := func(ttl time.Duration) time.Duration { return 2 * ttl }
	leader := byDeadline("/billing/leader", asOffered)
	registers := func(ctx context.Context, p contract.Process, _ func(bool)) error {
		return snippets.Register(ctx, p.Client, "/billing/leader-candidates/"+p.Addr, "", 30*time.Second)
	}
	election := func(terms ...term) harness.Candidate { return contract.NewElection("mine", repeating(terms...)) }

	for name, c := range map[string]struct {
		candidate harness.Candidate
		want      []string
	}{
		"an election":                     {election(leader), nil},
		"a lock":                          {contract.NewLock("mine", recommendedLock), nil},
		"twice the offered TTL":           {election(byDeadline("/billing/leader", double)), nil},
		"keys that extend the lock's key": {election(registers, leader), nil},
		"another election beside it":      {election(byDeadline("/other", double), leader), nil},
		"the end of the session":          {election(bySession("/billing", 0)), []string{"steps-down-late"}},
		"long after the session":          {election(bySession("/billing", 3*time.Second)), []string{"lock-held-too-long"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := runScenario(t, "owner-blackholed", c.candidate, 1)
			require.Equal(t, c.want, problemsOf(r), r)
			require.Equal(t, c.want == nil, r.Outcome == record.Passed, r)
			require.NotEmpty(t, r.Record.Others[0].Owned, "the standby has not taken over")
		})
	}
}

func TestReadyMadeTestsAgreeOnALateOwner(t *testing.T) {
	test := func(one term, o contract.Options) func(*testing.T) {
		return func(t *testing.T) { contract.TestElection(t, repeating(one), o) }
	}
	const both = "steps-down|steps-down-late"
	session := bySession("/billing", 0)
	testCases(t, map[string]modelCase{
		"a deadline":             {test(byDeadline("/leader", asOffered), contract.Options{}), both, "", "kept +steps-down-late"},
		"the end of the session": {test(session, contract.Options{}), both, "steps-down-late", `Known: "steps-down-late"`},
		"the known line":         {test(session, contract.Options{Known: "steps-down-late"}), both, "", "known +steps-down-late"},
		"the option Grace":       {test(session, contract.Options{Grace: 2 * time.Second}), both, "", "kept +steps-down "},
		"long after the session": {
			test(bySession("/billing", 3*time.Second), contract.Options{Known: "steps-down-late"}), both, "steps-down", "both the leader",
		},
	})
}

func TestWorkAfterResigningIsNotJustLate(t *testing.T) {
	worksOn := func(ctx context.Context, p contract.Process, leads func(bool)) error {
		defer leads(false)
		term, resign := context.WithTimeout(ctx, 8*time.Second)
		defer resign()
		err := byDeadline("/leader", asOffered)(term, p, func(is bool) { leads(true) })
		snippets.Pause(ctx, time.Second)
		return err
	}
	r := runScenario(t, "leader-moved", contract.NewElection("mine", repeating(worksOn)), 1)
	require.Equal(t, []string{"one owner: without-its-key"}, problemsOf(r), r)
}

func TestOwnerWithoutALockIsRefused(t *testing.T) {
	for want, start := range map[string]electionAdapter{
		"has taken no lock under a lease": func(contract.Process) (func() bool, func() error, error) {
			return func() bool { return true }, nil, nil
		},
		"nil pointer dereference": func(contract.Process) (func() bool, func() error, error) {
			return (*atomic.Bool)(nil).Load, nil, nil
		},
		"its last error: no config": func(contract.Process) (func() bool, func() error, error) { return nil, nil, errors.New("no config") },
	} {
		r := runScenario(t, "leader-moved", contract.NewElection("mine", start), 1)
		require.True(t, r.Usage, r)
		require.Contains(t, r.Cause, want)
	}
}

func TestOwnerThatCannotLogInSkipsThePasswordScenarios(t *testing.T) {
	onlyEndpoints := func(p contract.Process) (leads func() bool, stop func() error, err error) {
		p.Config = clientv3.Config{Endpoints: p.Endpoints, Logger: p.Config.Logger}
		return recommendedElection(p)
	}
	r := runScenario(t, "auth-token-expired", contract.NewElection("mine", onlyEndpoints), 1)
	require.Equal(t, record.Skipped, r.Outcome, r)
	require.Contains(t, r.Cause, "needs a password or TLS")

	r = runScenario(t, "auth-token-expired", contract.NewElection("mine", recommendedElection), 1)
	require.Equal(t, record.Passed, r.Outcome, r)
}

// A session ends if its first renewal gets no response for 5 s. Which member gets that renewal differs between runs.
func TestReleaseAfterAnUnansweredRenewalIsNoViolation(t *testing.T) {
	testutil.Long(t)
	mutex := contract.NewLock("mine", func(p contract.Process) (contract.LockFunc, func() error, error) {
		return flawless.lockWith(p.Client, p), nil, nil
	})
	for seed := range uint64(12) {
		r := runScenario(t, "hung-leader-disk", mutex, seed+1)
		require.NotContains(t, problemsOf(r), "one owner: claim-dropped", r)
	}
}

func TestFirstEndpointOnlyIsOneProblem(t *testing.T) {
	c := contract.NewCache("mine", entry, func(p contract.Process) (func() []string, func() error, error) {
		p.Config.Endpoints = p.Endpoints[:1]
		return recommendedCache(p)
	})
	r := runScenario(t, "leader-moved", c, 1)
	require.Equal(t, []string{"one-endpoint"}, problemsOf(r), r)

	r = runScenario(t, "auth-token-expired", c, 1)
	require.Subset(t, []string{"one-endpoint"}, problemsOf(r), r)

	c.OneEndpoint = true
	r = runScenario(t, "leader-moved", c, 1)
	require.Equal(t, record.Passed, r.Outcome, r)

	r = runScenario(t, "hung-leader-disk", contract.NewCache("mine", entry, recommendedCache), 1)
	require.Equal(t, []string{"stale-watch"}, problemsOf(r), "it stays on one member, but could use another")
}

func TestBenchMeasuresTheTimeUntilARightfulOwner(t *testing.T) {
	testutil.SkipIfShort(t)
	measure := func(fault string, one term) bench.Measurement {
		c := contract.NewElection("mine", repeating(one))
		return bench.Measure(t.Context(), virtual.New(t, 1), bench.Case{Name: "test", Fault: fault}, c, bench.Options{Seed: 1})
	}
	sound := byDeadline("/leader", asOffered)

	kept := measure("MoveLeader(alpha/follower)", sound)
	require.Zero(t, kept.Took, "%+v", kept)
	require.Empty(t, kept.Failure)

	// The last renewal was up to 2 s before the fault, and the standby looks at the lock every one or two seconds.
	const cutOff = "BlackholeManager(alpha, 1)"
	m := measure(cutOff, sound)
	require.InDelta(t, 10*time.Second, m.Took, float64(3*time.Second), "%+v", m)

	require.Negative(t, measure(cutOff, bySession("/billing", time.Hour)).Took, "the first owner never steps down")
}

func TestLockThatCannotReportItsLossIsNotLate(t *testing.T) {
	blind := contract.NewLock("mine", func(p contract.Process) (contract.LockFunc, func() error, error) {
		return func(ctx context.Context) (func() error, <-chan struct{}, error) {
			unlock, _, err := flawless.lockWith(p.Client, p)(ctx)
			return unlock, nil, err
		}, nil, nil
	})
	r := runScenario(t, "owner-blackholed", blind, 1)
	require.NotContains(t, r.FailedChecks(), "one owner", r)
	require.Contains(t, r.String(), "not tested: whether the holder steps down")
}

func TestGrantWithoutADeadlineIsDiagnosed(t *testing.T) {
	r := runScenario(t, "registration-lease-revoked", contract.NewElection("mine", repeating(bySession("/billing", 0))), 1)
	require.Contains(t, problemsOf(r), "no-retry", r)
	require.Contains(t, r.String(), "without a deadline")
}

func TestWorkAfterRevokingNearTheExpiryIsNotJustLate(t *testing.T) {
	testutil.SkipIfShort(t)
	revokesFirst := func(ctx context.Context, p contract.Process, leads func(bool)) error {
		defer leads(false)
		err := byDeadline("/leader", asOffered)(ctx, p, func(bool) { leads(true) })
		snippets.Pause(ctx, time.Second)
		return err
	}
	steps, err := schedule.Parse("cluster alpha 1; 5s for 15s DropKeepAlives(alpha/m1)")
	require.NoError(t, err)
	c := contract.NewElection("mine", repeating(revokesFirst))
	r := harness.Execute(t.Context(), virtual.New(t, 1), steps.Scenario("test"), c, harness.Options{Seed: 1})
	require.Contains(t, r.FailedChecks(), "one owner", r)
	require.NotContains(t, problemsOf(r), "steps-down-late", r)
}

func TestLeaseThatIsTooLongToWaitForIsNamed(t *testing.T) {
	hours := byDeadline("/leader", func(time.Duration) time.Duration { return 2 * time.Hour })
	r := runScenario(t, "leader-moved", contract.NewElection("mine", repeating(hours)), 1)
	require.Contains(t, r.String(), "not tested: a takeover after the lease has expired")
}
