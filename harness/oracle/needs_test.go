package oracle

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/judge/evidence"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/told"
	"github.com/stormwatch/stormwatch/harness/record"
)

// ongoing is a run on alpha that is still under way at an instant. Later probes are dropped.
func ongoing(now float64, events ...event) *record.Record {
	r := run(func(r *record.Record) { r.End = at(now) }, all(events...))
	for _, m := range append([]*record.Record{r}, r.Others...) {
		all(neverClosed, tenures("beta"))(m)
		m.Probes = slices.DeleteFunc(m.Probes, func(p record.Probe) bool { return p.To > r.End })
	}
	return r
}

// holding is a wait during a fault on alpha that began at 10 s. ending is one after all faults, from 20 s on.
var (
	holding = evidence.Wait{
		Stage: evidence.Fault, From: at(10), Cluster: "alpha", Active: at(10), Fault: record.Fault{Text: "Blackhole", From: at(10), To: -1},
	}
	ending = evidence.Wait{Stage: evidence.End, From: at(20)}
)

func inStage(stage evidence.Stage, w evidence.Wait) evidence.Wait {
	w.Stage = stage
	return w
}

func asProgram(r *record.Record) { r.Outlives = true }

func withoutView(r *record.Record) { r.Viewless = true }

// delivered changes the log of alpha's deliveries.
func delivered(change func(*delivery.Log)) event {
	return func(r *record.Record) {
		if r.Told == nil {
			r.Told = map[string]*told.Log{"alpha": {}}
		}
		change(r.DeliveryLog("alpha"))
	}
}

// keeps is an own key whose lease was last renewed at an instant.
func keeps(renewed float64) event {
	return delivered(func(l *delivery.Log) { l.Upkeep = &delivery.Upkeep{Keys: 1, Renewed: at(renewed)} })
}

// needCase is a history, and what a check still waits for at its end.
type needCase struct {
	history *record.Record
	wait    evidence.Wait
	// what is an expression for the need with the latest deadline, and until is that deadline. Empty: the check waits no longer.
	what  string
	until float64
	// untested is an expression for what the check says that the run has not tested; empty: nothing.
	untested string
}

func checkNeeds(t *testing.T, o Oracle, cases map[string]needCase) {
	t.Helper()
	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			needs, _ := Needs(test.history, test.wait)
			needs = slices.DeleteFunc(needs, func(n evidence.Need) bool { return n.Check != o.Name() })
			last, pending := evidence.Last(needs, test.history.End)
			require.Equal(t, test.what != "", pending, "%+v", needs)
			if pending {
				require.Regexp(t, test.what, last.What)
				require.Equal(t, at(test.until), last.Until)
				return
			}
			i := slices.IndexFunc(needs, func(n evidence.Need) bool { return n.Untested != "" })
			if require.Equal(t, test.untested != "", i >= 0, "%+v", needs); i >= 0 {
				require.Regexp(t, test.untested, needs[i].Untested)
			}
		})
	}
}

func stay(seconds float64) event { return func(r *record.Record) { r.Timing.Stay = at(seconds) } }

func TestFreshnessWaitsUntilAFaultHasTested(t *testing.T) {
	active := blackhole("alpha", 10, never)
	update := evidence.Wait{Stage: evidence.Update, From: at(14), Cluster: "alpha", Manager: 1}
	overtime := inStage(evidence.Overtime, holding)
	updated := all(commit("alpha", 11, "t", "1"), func(r *record.Record) { r.Commits[0].Key = "/t" }, delivered(func(l *delivery.Log) {
		l.Updates = []delivery.Update{{Range: delivery.Range{Key: "/t"}, At: at(11.1), Revision: 1}}
	}))
	lacks := commit("alpha", 11, "t", "1")
	checkNeeds(t, Freshness{}, map[string]needCase{
		"a round":                {history: ongoing(11, active, stay(60)), wait: holding, what: "round", until: 30},
		"a brief stay":           {history: ongoing(11, active, stay(3)), wait: holding, what: "round", until: 13},
		"a late view":            {history: ongoing(11, active), wait: update, what: "shown", until: 16.5},
		"the reads have failed":  {history: ongoing(18, noReads("alpha", 10, 16)), wait: update, what: "shown", until: 23.5},
		"the reads keep failing": {history: ongoing(59, noReads("alpha", 10, never)), wait: update},
		"no update yet":          {history: ongoing(11, active, withoutView), wait: holding, what: "delivered", until: 14},
		"a stall in an outage": {
			history: ongoing(15, active, lacks, noReads("alpha", 10, never)), wait: inStage(evidence.Lasting, holding),
		},
		"no update in time": {
			history: ongoing(14, active, withoutView), wait: holding, untested: "after Blackhole began.*no update",
		},
		"an update":                  {history: ongoing(12, active, withoutView, updated), wait: holding},
		"a key instead of an update": {history: ongoing(12, active, withoutView, keeps(11)), wait: holding},
		"no member answers": {
			history: ongoing(15, noReads("alpha", 10, never), asProgram), wait: overtime, untested: "no endpoint",
		},
		"a program is still stale": {
			history: ongoing(20, active, asProgram, lacks), wait: overtime, what: "late recovery", until: 50.5,
		},
		"it has recovered":              {history: ongoing(25, active, asProgram, lacks, show("alpha", 20, "t", "1")), wait: overtime},
		"Go code does not get overtime": {history: ongoing(20, active, lacks), wait: overtime},
	})
}

func TestOwnKeysWaitsForARenewal(t *testing.T) {
	active := blackhole("alpha", 10, never)
	checkNeeds(t, OwnKeys{}, map[string]needCase{
		"Go code stays":             {history: ongoing(11, active, stay(60), keeps(9)), wait: holding, what: "renewal", until: 70},
		"Go code has renewed":       {history: ongoing(11, active, stay(60), keeps(10.5)), wait: holding},
		"a program's lease expires": {history: ongoing(11, active, asProgram, keeps(9)), wait: holding, what: "renewal", until: 31.6},
		"a deposed leader answered": {history: ongoing(14, active, asProgram, keeps(13)), wait: holding, what: "renewal", until: 31.6},
		"a program has renewed":     {history: ongoing(15, active, asProgram, keeps(14.5)), wait: holding},
		"the key is missing":        {history: ongoing(15, active, asProgram, keeps(never)), wait: holding, what: "renewal", until: 31.6},
		"it keeps nothing":          {history: ongoing(11, active, asProgram), wait: holding},
		"the lease is out of reach": {history: ongoing(25, noReads("alpha", 10, never), asProgram, keeps(9)), wait: holding},
	})
}

func TestEveryWaitEnds(t *testing.T) {
	active := all(asProgram, blackhole("alpha", 10, never))
	for name, history := range map[string]event{
		"the probe keeps failing":  all(active, runProbes(probeTimes(10, 50)...), viewFromProbes),
		"the view stays stale":     all(active, commit("alpha", 11, "t", "1")),
		"no member answers":        all(asProgram, withoutView, noReads("alpha", 10, never), keeps(never), runProbes()),
		"the lock stays vacant":    all(active, withLock, queued(1, 1, 1, 12), ownsPrefix(1, 12), leadsSucceeds(2, 2)),
		"a child is never created": all(killedAt20, all(unfinishedParent[:5]...), leads(1, 22), writesAt(5, 30), manager2()),
	} {
		r := ongoing(600, history)
		for stage := range evidence.End + 1 {
			wait := inStage(stage, holding)
			wait.Manager = 1
			needs, _ := Needs(r, wait)
			last, pending := evidence.Last(needs, r.End)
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
		"a program has failed":             {ongoing(25, asProgram, stale), true, at(25)},
		"the control client may excuse it": {ongoing(15, asProgram, stale), false, at(31.6)},
		"Go code with a view goes on":      {ongoing(25, stay(60), stale), false, at(70)},
	} {
		needs, failed := Needs(test.history, holding)
		last, _ := evidence.Last(needs, test.history.End)
		require.Equal(t, test.failed, failed, name)
		require.Equal(t, test.until, last.Until, name)
	}
}

func TestAvailabilityWaitsForAWindow(t *testing.T) {
	active, healed := all(blackhole("alpha", 10, never), runProbes()), all(blackhole("alpha", 10, 20), runProbes())
	untested := func(r *record.Record) {
		r.Checks = []record.Expectation{{Verdict: record.Verdict{Oracle: rule.Impact}}}
	}
	update := evidence.Wait{Stage: evidence.Update, From: at(14), Cluster: "alpha", Manager: 1}
	failing := all(blackhole("alpha", 10, never), runProbes(probeTimes(16, 50)...), viewFromProbes)
	checkNeeds(t, Availability{}, map[string]needCase{
		"no probe":                {history: ongoing(11, blackhole("alpha", 10, never)), wait: holding},
		"19 have counted":         {history: ongoing(23.5, active), wait: holding, what: "20 probes", until: 56},
		"20 have counted":         {history: ongoing(24, active), wait: holding},
		"none can count":          {history: ongoing(15, noReads("alpha", 10, never), runProbes()), wait: holding},
		"too few during a fault":  {history: ongoing(26, healed), wait: ending, what: "20 probes", until: 66},
		"the last may be excused": {history: ongoing(28.5, healed), wait: ending, what: "20 probes", until: 66},
		"enough with later ones":  {history: ongoing(30, healed), wait: ending},
		"nothing else was tested": {history: ongoing(26, healed, untested), wait: ending},
		"time is up":              {history: ongoing(90, noReads("alpha", 10, 80), runProbes()), wait: ending, untested: "fewer than 20"},
		"the view's probe fails":  {history: ongoing(17, failing), wait: update, what: "20 probes", until: 56},
		"a standby's probe fails": {history: ongoing(17, failing, manager2(runProbes(), viewFromProbes)), wait: update},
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
		"a watch has skipped it": {history: ongoing(21, skipped), wait: ending, what: "skipped", until: 24},
		"it was read again":      {history: ongoing(21, skipped, reread), wait: ending},
		"the load is paused": {
			history: ongoing(11, blackhole("alpha", 5, 10)), wait: inStage(evidence.Values, holding), what: "every update", until: 20,
		},
	})
}

func TestLeaksWaitsWhileWatchesPileUp(t *testing.T) {
	open := func(from, to float64) event { return watch("alpha", "/k", from, from, to) }
	first := all(blackhole("alpha", 10, 15), open(1, never))
	checkNeeds(t, Leaks{}, map[string]needCase{
		"one more":            {history: ongoing(21, asProgram, first, open(12, never)), wait: ending, what: "extra", until: 24},
		"it was closed":       {history: ongoing(21, asProgram, first, open(12, 20.5)), wait: ending},
		"Go code with a view": {history: ongoing(21, first, open(12, never)), wait: ending, what: "extra", until: 24},
		"they grew before": {
			history: ongoing(21, asProgram, first, open(5, 11), open(8, 11)), wait: ending, what: "level off", until: 28,
		},
	})
}

func TestEndStateWaitsForTheController(t *testing.T) {
	replica, start := func(r *record.Record) { r.Replica = true }, evidence.Wait{Stage: evidence.Start, From: at(1)}
	routine := all(replica, parent(1, "a", 1), child(4, "a1"))
	backlog, healed := all(killedAt20, all(unfinishedParent[:5]...)), evidence.Wait{Stage: evidence.End, From: at(24)}
	drain := evidence.Wait{Stage: evidence.Drain, From: at(35)}
	checkNeeds(t, EndState{}, map[string]needCase{
		"no controller":       {history: ongoing(2), wait: start},
		"a new kind of child": {history: ongoing(8, routine), wait: start, what: "routine", until: 31},
		"nothing new":         {history: ongoing(9, routine), wait: start},
		"a child is missing":  {history: ongoing(25, backlog), wait: healed, what: "younger", until: 34},
		"the backlog moves": {
			history: ongoing(41, backlog, parent(21, "c", 1), child(40, "c1")), wait: drain, what: "backlog", until: 65,
		},
		"a parent was passed by": {history: ongoing(41, killedAt20, all(unfinishedParent...)), wait: drain, what: "backlog", until: 84.5},
		"a finalizer stays": {
			history: ongoing(41, killedAt20, finalized(1, "a"), deleting(21, "a")), wait: drain, what: "backlog", until: 86,
		},
		"all is done":          {history: ongoing(41, backlog, secret(40, record.Created, "b2")), wait: drain, what: "backlog", until: 43},
		"work without end":     {history: ongoing(154, backlog, child(153, "a3")), wait: drain, what: "backlog", until: 155},
		"the backlog is empty": {history: ongoing(41, backlog, secret(40, record.Created, "b2")), wait: healed},
	})
}
