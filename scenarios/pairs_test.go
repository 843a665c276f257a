package scenarios_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

// A check that finds a flaw under one fault might miss it under two. So the tests in this file give a flawed client a long fault that it
// cannot handle, and add a second fault.

// longFault is a fault that is active from 20 s to 80 s, and that makes some flawed clients fail a check. Each client starts on m1.
type longFault struct {
	check, steps string
	// doubt is the text that follows "not tested: " in the report of a run that could not exercise the check.
	doubt   string
	clients func(*testing.T) []harness.Candidate
	// isCured reports whether the extra fault happened to repair the flawed client, for example by moving its watch to a healthy member. It
	// is nil if no fault can do that.
	isCured func(*record.Record) bool
}

var longFaults = []longFault{
	{
		check: "idle timeout", doubt: "whether its",
		steps: "1s for 80s Rest(alpha); " + onAllMembers("20s for 60s DropProgress($)"),
		clients: func(t *testing.T) []harness.Candidate {
			late := topologyClient()
			late.idleTimer = 15 * time.Second
			return []harness.Candidate{managerByName(t, "no-idle-timeout"), late.candidate()}
		},
	},
	{
		check: "freshness", doubt: "failover", steps: "20s for 60s WithholdEvents(alpha/m1); ",
		clients: func(t *testing.T) []harness.Candidate { return []harness.Candidate{managerByName(t, "naive")} },
		isCured: hasLeftFirstMember,
	},
	{
		check: "own keys", doubt: "whether a key returns", steps: "20s LoseLease(alpha); until 80s; ",
		clients: func(t *testing.T) []harness.Candidate {
			return []harness.Candidate{managerByName(t, "keeps-lost-lease")}
		},
		isCured: hasLeaseAgain,
	},
	{check: "leaks", doubt: "whether it leaks", steps: removal + "until 80s; ", clients: leakers},
	{check: "leaks", doubt: "whether it leaks", steps: removal + "50s Close(); ", clients: leakers},
}

// removal is the part of a schedule that removes the cluster alpha from the manager at 24.1 s, just after an extra fault at 24 s has begun.
const removal = "cluster beta 1; 24100ms Apply(beta); "

func leakers(t *testing.T) []harness.Candidate {
	return []harness.Candidate{managerByName(t, "leaks-runtime"), managerByName(t, "serves-removed")}
}

func hasLeftFirstMember(r *record.Record) bool {
	return slices.ContainsFunc(r.Watches, func(w record.Watch) bool { return w.Member != "m1" && w.Opened < 60*time.Second })
}

// hasLeaseAgain reports whether the client got a new lease after its loss, or a restore brought the old one back.
func hasLeaseAgain(r *record.Record) bool {
	isNew := slices.ContainsFunc(r.Leases, func(l record.Lease) bool { return l.At > 20*time.Second })
	isRestored := slices.ContainsFunc(r.Restores, func(s record.Restore) bool { return s.At > 20*time.Second })
	return isNew || isRestored
}

// extraFaults has a schedule step for each kind of fault. $T stands for the step's time, and $M for a member. Faults that only add a delay
// stay active to the end of the run, because the harness might wrongly blame any failure on an active delay.
var extraFaults = []string{
	"$T for 6s AddLearner(alpha)", "$T AddMember(alpha)", "$T for 6s Alarm(alpha)", "$T for 70s Alarm(alpha)", "$T Backup(alpha)",
	"$T for 6s Blackhole($M)", "$T for 6s BlackholeManager(alpha, 1)", "$T ChangePassword(alpha); $T Apply(alpha)", "$T Compact(alpha)",
	"$T CompactWatch(alpha, 1, Watch)", "$T Defragment($M, 3s)", "$T for 70s DelayClients($M, 250ms)",
	"$T for 70s DelayManager(alpha, 1, 150ms)", "$T for 70s DelayWatch($M, 200ms)", "$T DeleteKeys(alpha)", "$T for 6s DisableAuth(alpha)",
	"$T for 6s DropAnswer($M, Range)", "$T for 6s DropKeepAlives($M)", "$T for 6s DropProgress($M)", "$T for 6s DropProgressRequests($M)",
	"$T for 6s DropWatchCreate($M)", "$T EndWatch(alpha, 1, Watch)", "$T for 6s ExpireCertificates(alpha)", "$T ExpireTokens(alpha)",
	"$T for 6s FailDisk($M)", "$T for 6s FailRequest($M, Range)", "$T for 6s Freeze($M)", "$T HalfOpen($M)", "$T for 6s HangApply($M)",
	"$T for 6s HangDisk($M)", "$T for 6s Isolate($M)", "$T for 6s Kill($M)", "$T LoseLease(alpha)", "$T for 6s LoseName($M)",
	"$T for 6s LoseQuorum(alpha)", "$T LoseResponse(alpha, 1, Put)", "$T for 6s MisadvertiseMember($M)", "$T MoveLeader(alpha/follower)",
	"$T for 6s Partition([$M], [alpha/m3])", "$T for 6s PartitionOneWay([$M], [alpha/m3])", "$T for 6s Refuse($M)",
	"$T RefuseRequest(alpha, 1, LeaseKeepAlive)", "$T RemoveMember(alpha/m2)", "$T for 6s Reset($M)", "$T Restart($M)",
	"2s Backup(alpha); $T Restore(alpha)", "2s Backup(alpha); $T RestoreBumped(alpha)", "$T RestoreMember($M)", "$T RollingRestart(alpha)",
	"$T RotateCertificates(alpha); $T Apply(alpha)", "$T for 6s SilenceWatch($M)", "$T for 70s SlowApply($M, 50ms)",
	"$T for 70s SlowDisk($M, 250ms)", "$T for 70s SlowLink($M, 100ms, 50ms)", "$T StallRead(alpha, 1, Range)",
	"$T WipeAndRejoin(alpha/m2)", "$T for 6s WithholdEvents($M)",
}

// fewExtraFaults is the subset of extraFaults that is tested outside the nightly run.
var fewExtraFaults = []string{"$T Compact(alpha)", "$T for 70s DelayClients($M, 250ms)", "$T for 70s Alarm(alpha)"}

// noExtraFaults lists the kinds of faults that extraFaults leaves out. They need a trial, a program, a controller, a failpoint in the
// client, or real etcd processes.
const noExtraFaults = `ChangeAfterRead ChangeAfterReadBusy DelayCache DeleteAfterWrite DeleteParent Failpoint HalfOpenAPIServer
	HangAPIServer HangManagerDisk HoldWrite KillAPIServer KillAfterWrite KillJob KillJobBefore KillManager LoseLeaseBeforeWrite Pause
	RefuseConnections RefuseFrom Upgrade`

func TestEachKindOfFaultIsPaired(t *testing.T) {
	for _, kind := range fault.All() {
		isPaired := slices.ContainsFunc(extraFaults, func(step string) bool { return strings.Contains(step, " "+kind.Name+"(") })
		assert.NotEqual(t, isPaired, slices.Contains(strings.Fields(noExtraFaults), kind.Name), kind.Name)
	}
}

func TestSecondFaultExcusesNothing(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)
	for _, long := range longFaults {
		for _, extra := range extraSteps() {
			t.Run(long.check+"/"+extra, func(t *testing.T) {
				if testutil.Delegated(t) {
					return
				}
				long.test(t, extra)
			})
		}
	}
}

func TestExcusedWaitIsNotTested(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)
	withTimer := func(timer time.Duration) *timedClient {
		c := topologyClient()
		c.idleTimer = timer
		return c
	}
	oneTimer := withTimer(10 * time.Second)
	oneTimer.untimedPrefix = "/untimed/"
	oneTimer.prefixes = append(oneTimer.prefixes, oneTimer.untimedPrefix)
	untimed := &timedClient{workload: services.Workload(), prefixes: []string{"/services/"}, declared: oneTimer.declared}

	for name, c := range map[string]struct {
		client      harness.Candidate
		steps, want string
	}{
		"notes an untested idle timer if a reconnect interrupts the silence": {
			withTimer(0).candidate(),
			"1s for 30s Rest(alpha); " + onAllMembers("5s for 16s DropProgress($)") + "12s for 100ms Reset(alpha/m1)",
			"whether its watch of /topology/tidb/* has an idle timer",
		},
		"notes an untested idle timer on one watch if only another watch reported a timeout": {
			oneTimer.candidate(), "1s for 50s Rest(alpha); " + onAllMembers("5s for 45s DropProgress($)") + "until 50s",
			"whether its watch of /untimed/* has an idle timer",
		},
		"notes an untested idle timeout if a reconnect may explain why it fired late": {
			withTimer(15 * time.Second).candidate(),
			"1s for 30s Rest(alpha); " + onAllMembers("5s for 20s DropProgress($)") + "12s for 100ms Reset(alpha/m1)",
			"whether its idle timeout fires in time: it fired at",
		},
		"notes an untested idle timer if a short gap between two faults splits the silence": {
			untimed.candidate(), "3s for 40s Rest(alpha); 3s for 9400ms DropProgress(alpha/m1); 13300ms for 25s DropProgress(alpha/m1)",
			"whether its watch of /services/* has an idle timer",
		},
		"notes that the return of a deleted key is untested while renewals are dropped": {
			managerByName(t, "writes-once"), "5s DeleteKeys(alpha); " + onAllMembers("10s for 70s DropKeepAlives($)") + "until 80s",
			"whether a key returns in time",
		},
		"notes that leaks are untested if the manager closes while the removed cluster has a fault": {
			managerByName(t, "leaks-runtime"), removal + "20s for 40s SlowDisk(alpha/m2, 1ms); 30s Close()",
			"whether it leaks a removed cluster",
		},
		"notes that leaks are untested if a fault resets the leaked connections": {
			managerByName(t, "leaks-runtime"),
			removal + "20s for 6s SlowDisk(alpha/m2, 1ms); " + onAllMembers("49s for 5s Reset($)") + "50s Close()",
			"whether it leaks a removed cluster",
		},
		"notes that failover is untested if the control client's reads are too slow": {
			topologyClient().candidate(), "5s for 60s WithholdEvents(alpha/m1); 5s for 60s DelayManager(alpha, 1, 3s)",
			"failover, since the control client's reads failed or took longer than the request timeout",
		},
	} {
		t.Run(name, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			r := runFollower(t, c.client, "watch alpha/m1; "+c.steps)
			require.Contains(t, r.String(), "not tested: "+c.want)
		})
	}
}

func TestLeakIsFoundBeforeItIsHidden(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)
	for _, next := range []string{"until 40s", "40s Close()", "40s Apply(alpha, beta)"} {
		t.Run(next, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			steps := removal + "20s for 10s SlowDisk(alpha/m2, 1ms); " + next
			r := runFollower(t, managerByName(t, "serves-removed"), steps)
			require.Contains(t, r.String(), "after a reload removed alpha")

			r = runFollower(t, scenarios.Reference(), steps)
			require.Equal(t, record.Passed, r.Outcome, r.String())
			require.NotContains(t, r.String(), "not tested")
		})
	}
}

func TestHarmlessFaultLeavesIsolationUntested(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	steps, err := schedule.Parse("5s for 30s BlackholeManager(alpha, 1); 4s for 40s SlowDisk(beta/m2, 1ms)")
	require.NoError(t, err)

	coupled := managerByName(t, "one-lock")
	// With the other workloads, this manager's view stalls for so long that the run fails.
	coupled.Workloads = []*harness.Workload{services.Workload()}
	r := executeBriefly(t, 1, steps.Scenario("pair"), coupled)
	require.Contains(t, fmt.Sprint(r.Verdicts), "isolation, since the view of beta stalled")
	r = executeBriefly(t, 1, steps.Scenario("pair"), scenarios.Reference())
	require.NotContains(t, r.String(), "not tested")
}

func TestStaleRunHasNoShortFault(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	r := runFollower(t, managerByName(t, "naive"), "watch alpha/m1; 5s for 40s WithholdEvents(alpha/m1); 38s Compact(alpha)")
	require.Contains(t, r.FailedChecks(), "freshness")
	require.NotContains(t, fmt.Sprint(r.Verdicts), "keep the fault")
}

// The client's idle timer keeps running while gRPC waits to dial again, after the fault has been healed. A timeout in that period is
// correct, although no fault is active.
func TestTimeoutDuringBackoffIsNoFalseAlarm(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	client := topologyClient()
	client.keepsWatch = true
	client.idleTimer = time.Second
	client.declared = harness.ManagerTiming{IdleTimeout: time.Second, ProgressInterval: 300 * time.Millisecond}

	r := runFollower(t, client.candidate(), onAllMembers("5s for 11s Reset($)")+"until 40s")
	require.NotContains(t, r.FailedChecks(), "idle timeout", r.String())
}

// The watcher needs its gRPC keepalive to leave the blackholed member, also if that fault begins just before an outage ends.
func TestKeepaliveBoundOutlastsAnOutage(t *testing.T) {
	testutil.Long(t)
	w := &loggingWatcher{prefix: "/services/"}
	steps, err := schedule.Parse("watch alpha/m1; " + onAllMembers("5s for 40s WithholdEvents($)") + "44.9s for 60s Blackhole(alpha/m1)")
	require.NoError(t, err)
	r := executeBriefly(t, 1, steps.Scenario("pair"), w.candidate())
	require.Equal(t, record.Passed, r.Outcome, r)
}

// etcd accepts the new member just before the step's deadline. If the harness then did not start the member, etcd would have a dead voter,
// and the hung disk would take the quorum and so excuse the stale watch. That depended on a coin toss, hence the seeds.
func TestMemberThatJoinsLateIsStarted(t *testing.T) {
	testutil.Long(t)
	steps, err := schedule.Parse("watch alpha/m1; 1s MoveLeader(alpha/m1); 4s for 20s SlowApply(alpha/m2, 5s); " +
		"4s for 8.8s Isolate(alpha/m3); 5s AddMember(alpha); 50s for 40s HangDisk(alpha/m1)")
	require.NoError(t, err)
	for seed := range uint64(6) {
		w := &loggingWatcher{prefix: "/services/"}
		r := executeBriefly(t, seed+1, steps.Scenario("pair"), w.candidate())
		require.Contains(t, r.FailedChecks(), "freshness", r)
	}
}

// extraSteps returns the schedule steps for the extra faults. Each extra fault starts once before the long fault and once during it. It
// hits the watched member, and in the nightly run another member too.
func extraSteps() (all []string) {
	templates := fewExtraFaults
	members := []string{"alpha/m1"}
	if testutil.IsNightly() {
		templates = extraFaults
		members = append(members, "alpha/m2")
	}

	for _, template := range templates {
		for _, at := range []string{"12s", "24s"} {
			for _, member := range members {
				all = append(all, strings.NewReplacer("$T", at, "$M", member).Replace(template))
			}
		}
	}
	return slices.Compact(all)
}

func (l longFault) test(t *testing.T, extra string) {
	text := fmt.Sprintf("cluster alpha 3%s; watch alpha/m1; %s%s", securityFor(extra), l.steps, extra)
	steps, err := schedule.Parse(text)
	require.NoError(t, err)
	pair := steps.Scenario("pair")
	// Beside the removal of a cluster, the extra fault is the only one. The run must be judged even if that fault misses the client.
	pair.MustHit = false

	for _, client := range l.clients(t) {
		r := executeBriefly(t, 1, pair, client)
		isCured := l.isCured != nil && l.isCured(r.Record)
		isUntested := r.Outcome == record.Passed && strings.Contains(r.String(), "not tested: "+l.doubt)
		assert.True(t, slices.Contains(r.FailedChecks(), l.check) || isUntested || isCured, "%s\n%s", text, r)
	}

	r := executeBriefly(t, 1, pair, scenarios.Reference())
	assert.Equal(t, record.Passed, r.Outcome, "%s\n%s", text, r)
}

// securityFor returns the options "tls" and "auth" that a schedule's cluster needs for the faults in steps.
func securityFor(steps string) (words string) {
	for _, kind := range fault.All() {
		if !strings.Contains(steps, " "+kind.Name+"(") {
			continue
		}
		if kind.TLS {
			words += " tls"
		}
		if kind.Auth {
			words += " auth"
		}
	}
	return words
}
