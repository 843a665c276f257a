package check

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// ongoing returns the record of a run that is still in progress at the time now, and whose managers have only cluster alpha. It leaves out
// probes that end after now.
func ongoing(now float64, events ...event) *record.Record {
	r := run(func(r *record.Record) { r.End = at(now) }, all(events...))
	for _, m := range append([]*record.Record{r}, r.Others...) {
		all(neverClosed, tenures("beta"))(m)
		m.Probes = slices.DeleteFunc(m.Probes, func(p record.Probe) bool { return p.To > r.End })
	}
	return r
}

// These are two points at which the harness asks the checks whether to keep waiting. In holding, it is keeping a fault on alpha active that
// began at 10 s. In ending, all faults are healed, and it has been waiting since 20 s to end the run.
var (
	holding = Wait{
		Stage: StageFault, From: at(10), Cluster: "alpha", Active: at(10), Fault: record.Fault{Text: "Blackhole", From: at(10), To: -1},
	}
	ending = Wait{Stage: StageEnd, From: at(20)}
)

func inStage(stage Stage, w Wait) Wait {
	w.Stage = stage
	return w
}

func asProgram(r *record.Record) { r.Outlives = true }

func withoutView(r *record.Record) { r.Viewless = true }

// delivered applies change to the log of what etcd delivered to the manager from cluster alpha.
func delivered(change func(*delivery.Log)) event {
	return func(r *record.Record) {
		if r.Deliveries == nil {
			r.Deliveries = map[string]*delivery.Log{"alpha": {}}
		}
		change(r.DeliveryLog("alpha"))
	}
}

// keeps gives the manager one key of its own, whose lease it last renewed at the given time.
func keeps(renewed float64) event {
	return delivered(func(l *delivery.Log) { l.Upkeep = &delivery.Upkeep{Keys: 1, Renewed: at(renewed)} })
}

// needCase is the history of a run in progress, and what a check is expected to be waiting for at the end of that history.
type needCase struct {
	history *record.Record
	wait    Wait
	// what is a regular expression for the description of the need with the latest deadline, and until is that deadline in seconds. If what
	// is empty, the check must have stopped waiting.
	what  string
	until float64
	// untested is a regular expression for the check's explanation of what the run has not tested. If it is empty, the check must give no
	// such explanation.
	untested string
}

func checkNeeds(t *testing.T, o Check, cases map[string]needCase) {
	t.Helper()
	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			needs, _ := Needs(test.history, test.wait)
			needs = slices.DeleteFunc(needs, func(n Need) bool { return n.Check != o.Name() })
			last, pending := LastNeed(needs, test.history.End)
			require.Equal(t, test.what != "", pending, "%+v", needs)
			if pending {
				require.Regexp(t, test.what, last.What)
				require.Equal(t, at(test.until), last.Until)
				return
			}
			i := slices.IndexFunc(needs, func(n Need) bool { return n.Untested != "" })
			if require.Equal(t, test.untested != "", i >= 0, "%+v", needs); i >= 0 {
				require.Regexp(t, test.untested, needs[i].Untested)
			}
		})
	}
}

func stay(seconds float64) event { return func(r *record.Record) { r.Timing.Stay = at(seconds) } }

func TestFreshnessWaitsUntilAFaultHasTested(t *testing.T) {
	active := blackhole("alpha", 10, never)
	update := Wait{Stage: StageUpdate, From: at(14), Cluster: "alpha", Manager: 1}
	overtime := inStage(StageOvertime, holding)
	updated := all(commit("alpha", 11, "t", "1"), func(r *record.Record) { r.Commits[0].Key = "/t" }, delivered(func(l *delivery.Log) {
		l.Updates = []delivery.Update{{Range: delivery.Range{Key: "/t"}, At: at(11.1), Revision: 1}}
	}))
	lacks := commit("alpha", 11, "t", "1")
	checkNeeds(t, Freshness{}, map[string]needCase{
		"waits until each of the manager's periodic tasks has run once": {
			history: ongoing(11, active, stay(60)), wait: holding, what: "round", until: 30,
		},
		"waits for the periodic tasks no longer than Timing.Stay": {
			history: ongoing(11, active, stay(3)), wait: holding, what: "round", until: 13,
		},
		"waits for the view to show an update until the staleness limit has passed": {
			history: ongoing(11, active), wait: update, what: "shown", until: 16.5,
		},
		"waits longer for an update if an outage has just ended": {
			history: ongoing(18, noReads("alpha", 10, 16)), wait: update, what: "shown", until: 23.5,
		},
		"does not wait for an update during an outage that never ends": {history: ongoing(59, noReads("alpha", 10, never)), wait: update},
		"waits for etcd to deliver an update to a manager without a view": {
			history: ongoing(11, active, withoutView), wait: holding, what: "delivered", until: 14,
		},
		"does not wait for a stale view during an outage": {
			history: ongoing(15, active, lacks, noReads("alpha", 10, never)), wait: inStage(StageLasting, holding),
		},
		"reports not tested if no update is delivered within the failover bound": {
			history: ongoing(14, active, withoutView), wait: holding, untested: "after Blackhole began.*no update",
		},
		"stops waiting once an update is delivered to a manager without a view": {
			history: ongoing(12, active, withoutView, updated), wait: holding,
		},
		"does not wait for an update if the manager keeps a key of its own": {
			history: ongoing(12, active, withoutView, keeps(11)), wait: holding,
		},
		"reports not tested if no member answers the control client": {
			history: ongoing(15, noReads("alpha", 10, never), asProgram), wait: overtime, untested: "no endpoint",
		},
		"waits for a late recovery while a separate program is still stale": {
			history: ongoing(20, active, asProgram, lacks), wait: overtime, what: "late recovery", until: 50.5,
		},
		"stops waiting once a separate program has recovered late": {
			history: ongoing(25, active, asProgram, lacks, show("alpha", 20, "t", "1")), wait: overtime,
		},
		"does not wait for a late recovery of a manager that runs in the test's process": {
			history: ongoing(20, active, lacks), wait: overtime,
		},
	})
}

// The view stalls from 13 s to 14 s, and removes an entry at 40 s. A deletion that is recorded later would end the wait.
func TestWaitForADroppedEntryCanEndEarly(t *testing.T) {
	history := all(blackhole("alpha", 10, never), steady("alpha", 1, 9, 0), seen("alpha", 5, 0, "b", "1"), seen("alpha", 11, 3, "t", "11"))
	wait := inStage(StageLasting, holding)
	wait.From = at(40)

	needs, _ := Needs(ongoing(40.1, history, show("alpha", 40, "b", "")), wait)
	last, _ := LastNeed(needs, at(40.1))
	require.Greater(t, last.Until, at(90), "a second stall needs a long probation")
	require.Equal(t, at(41.1), NextLook(needs, at(40.1), time.Second))

	needs, _ = Needs(ongoing(41.1, history, show("alpha", 40, "b", ""), commit("alpha", 41, "b", ""), begunAt(39)), wait)
	_, pending := LastNeed(needs, at(41.1))
	require.False(t, pending)
}

func TestOwnKeysWaitsForARenewal(t *testing.T) {
	active := blackhole("alpha", 10, never)
	checkNeeds(t, OwnKeys{}, map[string]needCase{
		"waits up to Timing.Stay for an in-process manager to renew its lease": {
			history: ongoing(11, active, stay(60), keeps(9)), wait: holding, what: "renewal", until: 70,
		},
		"stops waiting once an in-process manager has renewed during the fault": {
			history: ongoing(11, active, stay(60), keeps(10.5)), wait: holding,
		},
		"waits for a separate program that has not renewed since the fault began": {
			history: ongoing(11, active, asProgram, keeps(9)), wait: holding, what: "renewal", until: 31.6,
		},
		"keeps waiting after an early renewal, which a deposed leader may have answered": {
			history: ongoing(14, active, asProgram, keeps(13)), wait: holding, what: "renewal", until: 31.6,
		},
		"stops waiting once a separate program has renewed after the failover bound": {
			history: ongoing(15, active, asProgram, keeps(14.5)), wait: holding,
		},
		"waits for a renewal while the key of a separate program is missing": {
			history: ongoing(15, active, asProgram, keeps(never)), wait: holding, what: "renewal", until: 31.6,
		},
		"does not wait for a program without keys of its own": {history: ongoing(11, active, asProgram), wait: holding},
		"does not wait for a renewal during an outage": {
			history: ongoing(25, noReads("alpha", 10, never), asProgram, keeps(9)), wait: holding,
		},
	})
}

func TestEveryWaitEnds(t *testing.T) {
	active := all(asProgram, blackhole("alpha", 10, never))
	for name, history := range map[string]event{
		"all waits end although the probe keeps failing": all(
			active, runProbes(probeTimes(10, 50)...), viewFromProbes,
		),
		"all waits end although the view stays stale": all(
			active, commit("alpha", 11, "t", "1"),
		),
		"all waits end although no member answers": all(
			asProgram, withoutView, noReads("alpha", 10, never), keeps(never), runProbes(),
		),
		"all waits end although the lock never gets a new owner": all(
			active, withLock, queued(1, 1, 1, 12), ownsPrefix(1, 12), leadsSucceeds(2, 2),
		),
		"all waits end although the controller never creates a missing child": all(
			killedAt20, all(unfinishedParent[:5]...), leads(1, 22), writesAt(5, 30), manager2(),
		),
	} {
		r := ongoing(600, history)
		for stage := range StageEnd + 1 {
			wait := inStage(stage, holding)
			wait.Manager = 1
			needs, _ := Needs(r, wait)
			last, pending := LastNeed(needs, r.End)
			require.False(t, pending, "%s: %+v", name, last)
		}
	}
}

func TestFailureOnTheWireEndsMostWaits(t *testing.T) {
	stale := all(blackhole("alpha", 10, never), keeps(9), commit("alpha", 11, "t", "1"))
	for name, test := range map[string]struct {
		history *record.Record
		failed  bool
		until   time.Duration
	}{
		"stops waiting once a separate program has failed a check":             {ongoing(25, asProgram, stale), true, at(25)},
		"keeps waiting while pending control reads may still reveal an outage": {ongoing(15, asProgram, stale), false, at(31.6)},
		"keeps waiting after a failure of an in-process manager with a view":   {ongoing(25, stay(60), stale), false, at(70)},
	} {
		needs, failed := Needs(test.history, holding)
		last, _ := LastNeed(needs, test.history.End)
		require.Equal(t, test.failed, failed, name)
		require.Equal(t, test.until, last.Until, name)
	}
}

func TestAvailabilityWaitsForAWindow(t *testing.T) {
	active, healed := all(blackhole("alpha", 10, never), runProbes()), all(blackhole("alpha", 10, 20), runProbes())
	untested := func(r *record.Record) {
		r.Requirements = []record.RequirementResult{{Verdict: record.Verdict{Check: rule.Impact}}}
	}
	update := Wait{Stage: StageUpdate, From: at(14), Cluster: "alpha", Manager: 1}
	failing := all(blackhole("alpha", 10, never), runProbes(probeTimes(16, 50)...), viewFromProbes)
	checkNeeds(t, Availability{}, map[string]needCase{
		"does not wait if the program has no probe": {history: ongoing(11, blackhole("alpha", 10, never)), wait: holding},
		"waits during a fault while only 19 probes have counted": {
			history: ongoing(23.5, active), wait: holding, what: "20 probes", until: 56,
		},
		"stops waiting once 20 probes have counted": {history: ongoing(24, active), wait: holding},
		"does not wait during an outage, in which no probe counts": {
			history: ongoing(15, noReads("alpha", 10, never), runProbes()), wait: holding,
		},
		"waits at the end of the run if too few probes counted during the fault": {
			history: ongoing(26, healed), wait: ending, what: "20 probes", until: 66,
		},
		"keeps waiting while a pending control read may still discount the last probes": {
			history: ongoing(28.5, healed), wait: ending, what: "20 probes", until: 66,
		},
		"stops waiting once probes after the fault bring the count to 20": {history: ongoing(30, healed), wait: ending},
		"does not wait for probes if the fault had no effect to test":     {history: ongoing(26, healed, untested), wait: ending},
		"reports not tested if fewer than 20 probes have counted by the deadline": {
			history: ongoing(90, noReads("alpha", 10, 80), runProbes()), wait: ending, untested: "fewer than 20",
		},
		"waits for 20 probes if the probe that provides the view keeps failing": {
			history: ongoing(17, failing), wait: update, what: "20 probes", until: 56,
		},
		"does not wait if the failing probe may be that of a standby instance": {
			history: ongoing(17, failing, manager2(runProbes(), viewFromProbes)), wait: update,
		},
	})
}

func TestNothingLostWaitsForAnUpdate(t *testing.T) {
	key := delivery.Range{Key: "/t"}
	skipped := all(withoutView, commit("alpha", 19, "t", "1"), func(r *record.Record) { r.Commits[0].Key = key.Key },
		delivered(func(l *delivery.Log) {
			l.Follows = []delivery.FollowPeriod{{Range: key, From: at(1), To: delivery.Never}}
			l.Updates = []delivery.Update{{Range: key, At: at(20), Revision: 2, Source: delivery.Event}}
		}))
	reread := delivered(func(l *delivery.Log) {
		l.Updates = append(l.Updates, delivery.Update{Range: key, At: at(20.5), Revision: 2, Source: delivery.Read})
	})
	checkNeeds(t, NothingLost{}, map[string]needCase{
		"waits if a watch has skipped an update": {
			history: ongoing(21, skipped), wait: ending, what: "skipped", until: 24,
		},
		"stops waiting once the manager has read the skipped key again": {history: ongoing(21, skipped, reread), wait: ending},
		"waits for every update to be shown while the load is paused": {
			history: ongoing(11, blackhole("alpha", 5, 10)), wait: inStage(StageValues, holding), what: "every update", until: 20,
		},
	})
}

func TestLeaksWaitsWhileWatchesPileUp(t *testing.T) {
	open := func(from, to float64) event { return watch("alpha", "/k", from, from, to) }
	first := all(blackhole("alpha", 10, 15), open(1, never))
	checkNeeds(t, Leaks{}, map[string]needCase{
		"waits while a program has one more watch than before the fault": {
			history: ongoing(21, asProgram, first, open(12, never)), wait: ending, what: "extra", until: 24,
		},
		"stops waiting once the extra watch is closed": {history: ongoing(21, asProgram, first, open(12, 20.5)), wait: ending},
		"waits while an in-process manager has one more watch than before the fault": {
			history: ongoing(21, first, open(12, never)), wait: ending, what: "extra", until: 24,
		},
		"waits for the number of watches to level off if it grew before the fault": {
			history: ongoing(21, asProgram, first, open(5, 11), open(8, 11)), wait: ending, what: "level off", until: 28,
		},
	})
}

func TestEndStateWaitsForTheController(t *testing.T) {
	replica, start := func(r *record.Record) { r.Kubernetes.IsReplica = true }, Wait{Stage: StageStart, From: at(1)}
	routine := all(replica, parent(1, "a", 1), child(4, "a1"))
	backlog, healed := all(killedAt20, all(unfinishedParent[:5]...)), Wait{Stage: StageEnd, From: at(24)}
	drain := Wait{Stage: StageDrain, From: at(35)}
	checkNeeds(t, EndState{}, map[string]needCase{
		"does not wait if the manager is not a Kubernetes controller": {history: ongoing(2), wait: start},
		"waits at the start while a new kind of child has appeared recently": {
			history: ongoing(8, routine), wait: start, what: "routine", until: 31,
		},
		"stops waiting at the start once no new kind of child has appeared for 5 s": {history: ongoing(9, routine), wait: start},
		"waits for a younger parent to compare with if a child is missing": {
			history: ongoing(25, backlog), wait: healed, what: "younger", until: 34,
		},
		"waits while the controller is working off its backlog": {
			history: ongoing(41, backlog, parent(21, "c", 1), child(40, "c1")), wait: drain, what: "backlog", until: 65,
		},
		"waits for a retry if the controller finished a younger parent but skipped an older one": {
			history: ongoing(41, killedAt20, all(unfinishedParent...)), wait: drain, what: "backlog", until: 84.5,
		},
		"waits for a retry while a deleted object keeps its finalizer": {
			history: ongoing(41, killedAt20, finalized(1, "a"), deleting(21, "a")), wait: drain, what: "backlog", until: 86,
		},
		"waits only a few more seconds once every parent has its children": {
			history: ongoing(41, backlog, secret(40, audit.Created, "b2")), wait: drain, what: "backlog", until: 43,
		},
		"caps the wait for a controller that never stops creating children": {
			history: ongoing(154, backlog, child(153, "a3")), wait: drain, what: "backlog", until: 155,
		},
		"does not wait at the end once the backlog is empty": {
			history: ongoing(41, backlog, secret(40, audit.Created, "b2")), wait: healed,
		},
	})
}
