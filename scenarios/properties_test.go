package scenarios_test

import (
	"context"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/fakes/tidb"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

var draws = flag.Uint64("draws", 4, "how many seeds each property test runs")

func TestIdleTimeoutProperty(t *testing.T) {
	testutil.Long(t)
	forEachDraw(t, nil, func(t *testing.T, seed uint64, r *rand.Rand) {
		client := drawKeys(r)
		client.declared = drawIdleTiming(r, 5*time.Minute)
		timeout := client.declared.IdleTimeout
		t.Logf("timeout %v, progress every %v, watches %q", timeout, client.declared.ProgressInterval, client.prefixes)
		withTimer := func(actual time.Duration) *harness.Result {
			client.idleTimer = actual
			return executeBriefly(t, seed, scenarioByName(t, "progress-dropped"), client.candidate())
		}

		right := withTimer(timeout)
		assert.Equal(t, record.Passed, right.Outcome, right.String())

		early := withTimer(timeout * 4 / 5)
		assert.Equal(t, []string{"idle timeout"}, early.FailedChecks(), early.String())
		assert.Contains(t, early.String(), "fired early")

		late := withTimer(timeout * 6 / 5)
		assert.Equal(t, []string{"idle timeout"}, late.FailedChecks(), late.String())
		assert.Contains(t, late.String(), "fired late")
	})
}

func TestFailoverBoundProperty(t *testing.T) {
	testutil.Long(t)
	const promiseAfterElection = 204 // This seed draws a user limit for one fault, and an election that blocks all reads.
	forEachDraw(t, []uint64{promiseAfterElection}, func(t *testing.T, seed uint64, r *rand.Rand) {
		f := timedFailover{
			client: drawKeys(r),
			fault:  oneOf(r, fault.HangDisk, fault.Isolate, fault.WithholdEvents),
			role:   oneOf(r, harness.RoleLeader, harness.RoleFollower),
			delay:  drawDuration(r, time.Millisecond, 5*time.Second),
		}
		probing := harness.ManagerTiming{ProbeInterval: drawDuration(r, time.Second/4, 30*time.Second), ProbeTimeout: time.Second}
		f.client.declared = oneOf(r, harness.ManagerTiming{}, probing, drawIdleTiming(r, 90*time.Second))
		f.client.declared.RequestTimeout = drawDuration(r, time.Second/2, 10*time.Second)

		candidate := f.client.candidate()
		promise := drawDuration(r, 10*time.Second, time.Minute)
		name := f.fault(harness.Ref{}).Name()
		none := harness.Limits{}
		candidate.Within = oneOf(r, none, none, harness.Limits{Any: promise}, harness.Limits{Of: map[string]time.Duration{name: promise}})
		f.promise = max(candidate.Within.Any, candidate.Within.Of[name])
		t.Logf("%s on the %s, within %v, timing %+v, watches %q", name, f.role, candidate.Within, f.client.declared, f.client.prefixes)

		quick := executeBriefly(t, seed, f.scenario(0.8), candidate)
		assert.Equal(t, record.Passed, quick.Outcome, quick.String())

		slow := executeBriefly(t, seed, f.scenario(1.2), candidate)
		assert.Equal(t, []string{"freshness"}, slow.FailedChecks(), slow.String())
	})
}

func TestTighterLimitProperty(t *testing.T) {
	testutil.Long(t)
	forEachDraw(t, nil, func(t *testing.T, seed uint64, r *rand.Rand) {
		c := oneOf(r, limitCases...)
		scenario := scenarioByName(t, c.scenario)
		hasJitter := oneOf(r, true, false)
		candidate := withoutJitter(watcher{polls: oneOf(r, true, false)})
		if hasJitter {
			candidate = managerByName(t, oneOf(r, "reference", "reference", "sound", "poller", "naive"))
		}
		unlimited := candidate
		forOneFault := oneOf(r, true, false)
		tight := drawDuration(r, 100*time.Millisecond, 10*time.Second)
		loose := drawDuration(r, tight+time.Second/2, 2*tight+2*time.Second)

		run := func(limit time.Duration) *harness.Result {
			candidate.Within = harness.Limits{Any: limit}
			if forOneFault {
				candidate.Within = harness.Limits{Of: map[string]time.Duration{c.fault: limit}}
			}

			result := executeBriefly(t, seed, scenario, candidate)
			t.Logf("within %v, recovery %v: %s", candidate.Within, result.Recovery, result)
			assert.False(t, result.Usage)
			if result.Bound > 0 {
				assert.Equal(t, limit, result.Bound)
			}
			if result.Outcome == record.Passed {
				assert.GreaterOrEqual(t, result.Recovery, time.Duration(0))
				assert.LessOrEqual(t, result.Recovery, limit)
			}
			return result
		}

		// With jitter, two runs of one seed can have very different recovery times. So instead of comparing two runs, judge the record of
		// one run again under another limit.
		if hasJitter {
			requireLooserLimitPasses(t, run(tight), loose)
			requireFarLimitChangesNothing(t, executeBriefly(t, seed, scenario, unlimited))
			return
		}

		// A limit might also change how the run itself proceeds, which only a comparison of separate runs can show. Go's scheduler can give
		// two runs of one seed different elections, so the test fails only if three comparisons in a row find a problem.
		var problem string
		for range 3 {
			derived := executeBriefly(t, seed, scenario, unlimited)
			limited := run(tight)
			requireLooserLimitPasses(t, limited, loose)
			hidden := slices.Contains(derived.FailedChecks(), "freshness") && !slices.Contains(limited.FailedChecks(), "freshness")
			loosensCalm := !forOneFault && tight > derived.Record.Bounds().SteadyStateLimit()

			switch {
			case limited.Outcome == record.Passed && run(loose).Outcome != record.Passed:
				problem = fmt.Sprintf("the client passes within %v, but not within %v", tight, loose)
			case hidden && !loosensCalm:
				problem = fmt.Sprintf("a limit of %v hides this: %s", tight, derived)
			default:
				requireFarLimitChangesNothing(t, derived)
				return
			}
		}
		t.Error(problem)
	})
}

// withoutJitter returns the watcher w, configured so that neither gRPC nor clientv3 adds random jitter to its backoff.
func withoutJitter(w watcher) harness.Candidate {
	configure := func(c *clientv3.Config) {
		setKeepalive(c)
		c.BackoffJitterFraction = math.SmallestNonzeroFloat64 // Zero would select clientv3's default jitter.
		steady := backoff.Config{BaseDelay: time.Second / 2, Multiplier: 1, MaxDelay: time.Second / 2}
		c.DialOptions = append(c.DialOptions, grpc.WithConnectParams(grpc.ConnectParams{Backoff: steady, MinConnectTimeout: time.Second}))
	}
	return harness.NewCandidate("steady", harness.Mirror{Follow: w.follow, Client: configure}.New, services.Workload())
}

// requireLooserLimitPasses judges the record of a passed run again under a looser user limit, and fails the test if a check then fails.
// Unlike a second run, the same record cannot differ by chance.
func requireLooserLimitPasses(t *testing.T, result *harness.Result, limit time.Duration) {
	if result.Outcome != record.Passed {
		return
	}
	r := result.Record
	if r.Timing.Within > 0 {
		r.Timing.Within = limit
	}
	for i, f := range r.Faults {
		if f.Bound.Name == record.UserLimit {
			r.Faults[i].Bound.Recovery = limit
		}
	}

	for _, v := range harness.Judge(r) {
		require.NotEqual(t, record.Failed, v.Outcome, "the same run fails %s within %v: %s", v.Check, limit, v.Evidence)
	}
}

// requireFarLimitChangesNothing fails the test if the recovery times of a passed run change when they are computed under a user limit of an
// hour. It reuses the run's record, because a second run would have other times anyway.
func requireFarLimitChangesNothing(t *testing.T, result *harness.Result) {
	if result.Outcome != record.Passed {
		return
	}
	r := result.Record
	times := func() (all []time.Duration) {
		for _, one := range r.Recoveries() {
			all = append(all, one.At, one.Took)
		}
		return all
	}

	want := times()
	r.Timing.Within = time.Hour
	for i := range r.Faults {
		r.Faults[i].Bound.Name = record.UserLimit
		r.Faults[i].Bound.Recovery = time.Hour
	}
	require.Equal(t, want, times())
}

// limitCases are short scenarios, each with the fault whose recovery it measures.
var limitCases = []struct{ scenario, fault string }{
	{"hung-leader-disk", "HangDisk"},
	{"leader-killed", "Kill"},
	{"leader-isolated", "Isolate"},
	{"leader-moved", "MoveLeader"},
	{"leader-restarted", "Restart"},
	{"rolling-restart", "RollingRestart"},
	{"no-leader", "LoseQuorum"},
	{"written-again-while-away", "Reset"},
	{"revision-goes-back", "Restore"},
	{"late-events", "DelayWatch"},
	{"member-frozen", "Freeze"},
	{"client-blackholed", "Blackhole"},
}

// timedFailover is a fault on the watched member that the client does not notice, so that the test decides when it recovers.
type timedFailover struct {
	client  *timedClient
	fault   func(harness.Referrer) fault.Fault
	role    string
	delay   time.Duration // the time from the client's start to the fault
	promise time.Duration // the user limit, or zero for the default failover bound
}

// scenario returns a scenario that injects the fault, and moves the client to the healthy members once the given share of its limit has
// passed. For example, with a share of 1.2 the client recovers 20% too late.
func (f timedFailover) scenario(share float64) harness.Scenario {
	body := func(w *harness.World) {
		alpha := w.Cluster("alpha")
		watched := alpha.Member(f.role)
		var healthy []string
		for _, m := range alpha.Members() {
			if m != watched {
				healthy = append(healthy, m.Endpoint())
			}
		}
		f.client.move = make(chan []string, 1)
		w.StartManager(harness.WatchOn(watched))
		w.Sleep(f.delay)

		began := w.Elapsed()
		injection := w.Inject(f.fault(watched))
		w.Go(func(ctx context.Context) {
			for ctx.Err() == nil {
				left := f.moveTime(w, began, share) - w.Elapsed()
				if left <= 0 {
					f.client.move <- healthy
					return
				}
				time.Sleep(left)
			}
		})
		injection.RequireRecovery(alpha)
	}
	return harness.Scenario{Name: "failover", Clusters: []harness.Spec{{Name: "alpha", Members: 3}}, Body: body}
}

// moveTime returns the time at which the given share of the client's limit has passed. A user limit counts from the start of the fault. The
// default failover bound counts again from the end of an outage, such as a long election.
func (f timedFailover) moveTime(w *harness.World, start time.Duration, share float64) time.Duration {
	limit := f.promise
	if limit == 0 {
		limit = w.Bounds().FailoverBound(1)
		for _, outage := range w.Snapshot().Disruptions("alpha").Outages {
			start = max(start, outage.To)
		}
	}
	return start + time.Duration(share*float64(limit))
}

// forEachDraw runs test in a subtest for each of the given seeds. It adds as many consecutive seeds as the flag -draws says, starting at
// the flag -seed.
func forEachDraw(t *testing.T, seeds []uint64, test func(t *testing.T, seed uint64, r *rand.Rand)) {
	testutil.SkipIfShort(t)
	testutil.Parallel(t)
	for i := range *draws {
		seeds = append(seeds, *firstSeed+i)
	}
	slices.Sort(seeds)
	for _, seed := range slices.Compact(seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			test(t, seed, rand.New(rand.NewPCG(seed, 0)))
		})
	}
}

// The manager topology-only gets few updates, and has not yet received one when the last fault is healed. The run must wait for that update
// instead of failing the manager at the heal.
func TestRecoveryIsNotJudgedAtTheHeal(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	r := executeBriefly(t, 1, scenarioByName(t, "election-storm"), managerByName(t, "topology-only"))
	require.Equal(t, record.Passed, r.Outcome, r.String())
}

func executeBriefly(t *testing.T, seed uint64, s harness.Scenario, c harness.Candidate) *harness.Result {
	timing := bound.Production().Brief()
	return harness.Execute(t.Context(), virtual.New(t, seed), s, c, harness.Options{Seed: seed, Timing: &timing})
}

// drawKeys returns a client with a random choice of a workload and of the prefixes that it watches.
func drawKeys(r *rand.Rand) *timedClient {
	return oneOf(r,
		&timedClient{workload: tidb.Workload(), prefixes: []string{tidb.TopologyPrefix}, kinds: []string{tidb.Backend}},
		&timedClient{workload: tidb.Workload(), prefixes: []string{"/topology/"}, kinds: []string{tidb.Backend}},
		&timedClient{workload: tidb.Workload(), prefixes: []string{"/tidb/"}, kinds: []string{tidb.Checkpoint}},
		&timedClient{workload: tidb.Workload(), prefixes: tidb.Workload().Prefixes},
		&timedClient{workload: tidb.Workload(), prefixes: []string{"/"}},
		&timedClient{workload: services.Workload(), prefixes: []string{"/services/"}},
		&timedClient{workload: services.Workload(), prefixes: []string{"/services/", "/unused/"}},
	)
}

func drawIdleTiming(r *rand.Rand, longest time.Duration) harness.ManagerTiming {
	timeout := drawDuration(r, 2*time.Second, longest)
	return harness.ManagerTiming{IdleTimeout: timeout, ProgressInterval: drawDuration(r, timeout/20, timeout/2)}
}

// drawDuration returns a random duration between least and most. Each order of magnitude has the same chance.
func drawDuration(r *rand.Rand, least, most time.Duration) time.Duration {
	factor := math.Pow(float64(most)/float64(least), r.Float64())
	return time.Duration(factor * float64(least)).Truncate(time.Millisecond)
}

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }
