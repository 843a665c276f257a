package check

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// timing returns the timing of the histories in this package. Its bounds are round numbers, which TestHistoriesHaveRoundBounds lists.
func timing() bound.Timing {
	const ms = time.Millisecond
	m := bound.Manager{
		ProbeInterval: 500 * ms, ProbeTimeout: 250 * ms, ProbeGrace: 300 * ms,
		ProgressInterval: 3000 * ms, IdleTimeout: 10000 * ms,
		RequestTimeout: 1000 * ms, BackoffCap: 500 * ms,
		LeaseTTL: 6000 * ms, Refresh: 4000 * ms, KeepAlive: 10000 * ms,
	}
	return bound.Timing{Heartbeat: 100 * ms, Election: 900 * ms, Manager: m, Load: 500 * ms, Observe: 100 * ms}.With(m)
}

func TestHistoriesHaveRoundBounds(t *testing.T) {
	require.NoError(t, timing().Check())
	b := bound.Bounds{Timing: timing()}
	for name, bounds := range map[string][2]time.Duration{
		"usual":      {b.SteadyStateLimit(), 2 * time.Second},
		"T":          {b.FailoverBound(1), 4 * time.Second},
		"calm":       {b.DeliveryTime(), 200 * time.Millisecond},
		"failover":   {b.FaultEstimate(), 8 * time.Second},
		"start of 3": {b.Start(3), 6200 * time.Millisecond},
		"registered": {b.Registered(), 6200 * time.Millisecond},
		"close":      {b.Close(), 2 * time.Second},
		"idle late":  {b.IdleLate(), 200 * time.Millisecond},
		"look":       {b.Look(), 5 * time.Millisecond},
		"attach":     {b.Attach(), 2 * time.Second},
		"dead":       {b.DeadConnection(), 10 * time.Second},
		"cut off":    {b.CutOff(), 10200 * time.Millisecond},
		"window":     {b.Window(), time.Second},
	} {
		require.Equal(t, bounds[1], bounds[0], "the histories of these tests count on it: the %s bound", name)
	}
}

// event adds something that happened to the record of a history. The most common functions that return an event are marked go:noinline,
// because inlining gives each call its own copy of the closure, which makes the tests much slower to compile.
type event func(*record.Record)

// run returns the record of a run of 60 s with the given events. The clusters alpha and beta have three members each, and m1 leads both.
// The manager starts at 0 s, so its views are judged from 6.2 s on at the latest, and it is closed at 50 s.
func run(events ...event) *record.Record {
	members := []string{"m1", "m2", "m3"}
	r := &record.Record{
		Run: &record.Run{
			Timing:   timing(),
			Clusters: []record.Cluster{{Name: "alpha", Members: members}, {Name: "beta", Members: members}},
			Kinds:    []record.Kind{{Name: "checkpoint", Rising: true}, {Name: "backend"}},
			Leaders: []record.Leader{
				{Cluster: "alpha", Member: "m1", Term: 2}, {Cluster: "beta", Member: "m1", Term: 2},
			}, End: at(60),
		},
		Manager:      1,
		Tenures:      []record.Tenure{{Cluster: "alpha", To: -1}, {Cluster: "beta", To: -1}},
		ManagerClose: at(50), ManagerClosed: at(50.1),
	}
	for _, e := range events {
		e(r)
	}
	slices.SortStableFunc(r.Commits, func(a, b record.Commit) int { return int(a.At - b.At) })
	slices.SortStableFunc(r.Views, func(a, b record.View) int { return int(a.At - b.At) })
	return r
}

func at(seconds float64) time.Duration {
	return time.Duration(math.Round(seconds*1000)) * time.Millisecond
}

// subject returns the view entry with the given name. A name that begins with "b" gives a backend. Any other name gives a checkpoint, whose
// value must never decrease.
func subject(name string) record.Subject {
	if strings.HasPrefix(name, "b") {
		return record.Subject{Kind: "backend", Name: name}
	}
	return record.Subject{Kind: "checkpoint", Name: name}
}

// commit adds an update that etcd accepted. The first commit of a history gets revision 1, the second gets revision 2, and so on.
//
//go:noinline
func commit(cluster string, when float64, name, value string) event {
	return func(r *record.Record) {
		r.Commits = append(r.Commits, record.Commit{
			Begun: at(when), At: at(when), Cluster: cluster, Subject: subject(name), Value: value, Revision: int64(len(r.Commits) + 1),
		})
	}
}

// begunAt sets the time at which the writer of the most recently added commit sent its request.
func begunAt(when float64) event {
	return func(r *record.Record) { r.Commits[len(r.Commits)-1].Begun = at(when) }
}

// show makes the manager's view show a value for one entry, without reporting a revision. An empty value removes the entry.
func show(cluster string, when float64, name, value string) event {
	return showAt(cluster, when, name, value, 0)
}

// showAt makes the manager's view show a value for one entry and report the given revision.
//
//go:noinline
func showAt(cluster string, when float64, name, value string, revision int64) event {
	return func(r *record.Record) {
		r.Views = append(r.Views, record.View{
			At: at(when), Cluster: cluster, Revision: revision, Changes: []record.Change{{Subject: subject(name), Value: value}},
		})
	}
}

// seen commits an update, and makes the view show the update lag seconds later.
func seen(cluster string, when, lag float64, name, value string) event {
	return all(commit(cluster, when, name, value), show(cluster, when+lag, name, value))
}

// steady commits an update in every second of a period, and makes the view show each update lag seconds later.
func steady(cluster string, from, to int, lag float64) event {
	return func(r *record.Record) {
		for s := from; s <= to; s++ {
			seen(cluster, float64(s), lag, "t", strconv.Itoa(s))(r)
		}
	}
}

//go:noinline
func all(events ...event) event {
	return func(r *record.Record) {
		for _, e := range events {
			e(r)
		}
	}
}

// hang adds a fault in which the disk of m1 hangs. The fault has its own failover bound of 8 s.
func hang(cluster string, from, to float64) event {
	return fault(cluster, "HangDisk", from, to, record.FailoverBound{Name: "hung leader", Recovery: 8 * time.Second})
}

// blackhole adds a fault on m1 that has the default failover bound, which is 4 s in these histories.
func blackhole(cluster string, from, to float64) event {
	return fault(cluster, "Blackhole", from, to, record.FailoverBound{})
}

// slowDisk adds a fault that delays the control client's reads by 250 ms. That delay raises the staleness limit by 250 ms.
func slowDisk(cluster string, from, to float64) event {
	return all(fault(cluster, "SlowDisk", from, to, record.FailoverBound{}), controlReads(cluster, from, to, 0.25))
}

// controlReads adds reads of the control client through all members of a cluster, twice a second. Each read is answered after lag seconds,
// or never if lag is negative.
func controlReads(cluster string, from, to, lag float64) event {
	return func(r *record.Record) {
		for when := from; when < to; when += 0.5 {
			answered := at(when + lag)
			if lag < 0 {
				answered = -1
			}
			for _, m := range []string{"m1", "m2", "m3"} {
				r.ControlReads = append(r.ControlReads, disruption.ControlRead{
					Cluster: cluster, Member: m, Sent: at(when), Answered: answered,
				})
			}
		}
	}
}

// noLease is a period in which the control client could not hold a lease in a cluster, although it could read.
func noLease(cluster string, from, to float64) event {
	return func(r *record.Record) {
		for _, s := range run(controlReads(cluster, from, to, -1), controlReads(cluster, to, to+1, 0)).ControlReads {
			s.Lease = true
			r.ControlReads = append(r.ControlReads, s)
		}
	}
}

//go:noinline
func fault(cluster, name string, from, to float64, a record.FailoverBound) event {
	return func(r *record.Record) {
		r.Faults = append(r.Faults, record.Fault{
			Name: name, Text: fmt.Sprintf("%s(%s/m1)", name, cluster), Scope: record.ScopeOf(cluster, 0, "m1"),
			Bound: a, From: at(from), To: at(to),
		})
	}
}

// withEffect makes the most recently added fault have the effect e on the given members.
func withEffect(e record.Effect, members ...string) event {
	return func(r *record.Record) {
		for _, m := range members {
			r.Faults[len(r.Faults)-1].Scope.Touch(m, e)
		}
	}
}

// mute is a fault that silences m2.
func mute(cluster string, from, to float64) event {
	return all(fault(cluster, "Freeze", from, to, record.FailoverBound{}), withEffect(record.Silent, "m2"))
}

// noReads adds an outage, which is a period in which a fault keeps the control client from reading from a cluster.
func noReads(cluster string, from, to float64) event {
	return all(blackhole(cluster, from, to), func(r *record.Record) {
		until := r.Ended(at(to)).Seconds()
		all(controlReads(cluster, from, until, -1), controlReads(cluster, until, until+1, 0))(r)
	})
}

// tenures sets the periods in which the manager manages a cluster. The instants are pairs of a start and an end, in seconds.
func tenures(cluster string, instants ...float64) event {
	return func(r *record.Record) {
		r.Tenures = slices.DeleteFunc(r.Tenures, func(t record.Tenure) bool { return t.Cluster == cluster })
		for i := 0; i < len(instants); i += 2 {
			r.Tenures = append(r.Tenures, record.Tenure{Cluster: cluster, From: at(instants[i]), To: at(instants[i+1])})
		}
	}
}

// watch adds a watch of the manager on m2 of a cluster. last is the time of the watch's last response. silences are pairs of a start and an
// end of a period without responses.
//
//go:noinline
func watch(cluster, key string, opened, last, closed float64, silences ...float64) event {
	return func(r *record.Record) {
		w := record.Watch{
			ID: len(r.Watches) + 1, Cluster: cluster, Member: "m2", Key: key, Opened: at(opened), Last: at(last), Closed: at(closed),
		}
		for i := 0; i < len(silences); i += 2 {
			w.Silences = append(w.Silences, record.Silence{From: at(silences[i]), To: at(silences[i+1])})
		}
		r.Watches = append(r.Watches, w)
	}
}

// ahead makes the most recently added watch start at a revision that its member had not reached yet.
func ahead(r *record.Record) { r.Watches[len(r.Watches)-1].Ahead = true }

// on puts the most recently added watch on the given member instead of m2.
func on(member string) event {
	return func(r *record.Record) { r.Watches[len(r.Watches)-1].Member = member }
}

// never is the instant of an event that did not happen.
const never = -0.001

// neverClosed makes the run end without a call of the manager's Close.
func neverClosed(r *record.Record) { r.ManagerClose, r.ManagerClosed = -1, -1 }

// verdictCase is a history and the expected verdict.
type verdictCase struct {
	name    string
	history *record.Record
	// want is the expected outcome. Every row must state it.
	want record.Outcome
	// evidence holds regular expressions that the verdict's evidence must match.
	evidence []string
}

// judge returns a check's first verdict.
func judge(o Check, r *record.Record) record.Verdict { return o.judge(newManagers(r)[0])[0] }

// checkHistories runs the check o twice on each history. Both verdicts must be equal, and must have the row's outcome and evidence.
func checkHistories(t *testing.T, o Check, judgements []verdictCase) {
	t.Helper()
	require.Contains(t, All(), o, "no run is judged by this check")
	for _, j := range judgements {
		t.Run(j.name, func(t *testing.T) {
			t.Helper()
			require.NotEmpty(t, j.want, "the row must state the outcome that it expects in want")
			v := judge(o, j.history)
			require.Equal(t, v, judge(o, j.history), "judged twice")
			require.Equal(t, o.Name(), v.Check)
			require.Equal(t, j.want, v.Outcome, v.Evidence)
			if v.Outcome == record.Failed {
				require.NotEmpty(t, rule.Failures[v.Rule], "%q needs a row in rule.Failures", v.Rule)
				firstClause := regexp.MustCompile(`\n|; |: on `).Split(v.Evidence, 2)[0]
				require.Regexp(t, `[\d/]`, firstClause, "a summary shows only the first clause, which must name a key or a time")
			}
			evidence := strings.ReplaceAll(v.Evidence, "\n", "; ") // the expressions read better on one line
			for _, want := range j.evidence {
				require.Regexp(t, want, evidence)
			}
		})
	}
}

func TestCheckNamesAndEmptyRecord(t *testing.T) {
	names := map[string]bool{}
	empty := &record.Record{Run: &record.Run{Timing: timing()}, ManagerStart: -1, ManagerClose: -1, ManagerClosed: -1}
	for _, o := range All() {
		require.NotEmpty(t, o.Name(), "%T", o)
		require.False(t, names[o.Name()], "two checks are called %q", o.Name())
		names[o.Name()] = true
		v := judge(o, empty)
		require.Contains(t, []record.Outcome{record.Passed, record.Skipped}, v.Outcome, "of a record of nothing: %s", v)
		require.NotEmpty(t, v.Evidence, o.Name())
	}
	require.Len(t, names, 15)
}

func TestJudgeRunsEveryCheckInOrder(t *testing.T) {
	verdicts := Judge(run(runProbes()))
	forPrograms := slices.DeleteFunc(All(), func(o Check) bool { return o == EndState{} || o == Recovery{} })
	require.Len(t, verdicts, len(forPrograms))
	for i, o := range forPrograms {
		require.Equal(t, judge(o, run(runProbes())), verdicts[i])
	}
}

// failures returns the names of the checks that fail on a history.
func failures(r *record.Record) []string {
	var names []string
	for _, v := range Judge(r) {
		if v.Outcome == record.Failed {
			names = append(names, v.Check)
		}
	}
	return names
}

func TestOneBugFailsOneCheck(t *testing.T) {
	for _, test := range []struct {
		name    string
		history *record.Record
		want    []string
	}{
		{"no check fails if every update is shown in time", run(steady("alpha", 1, 40, 0.1), steady("beta", 1, 40, 0.1)), nil},
		{"only freshness fails if an update is shown too late", run(seen("alpha", 20, 2.1, "t", "1")), []string{"freshness"}},
		{"only freshness fails if an update is never shown", run(commit("alpha", 20, "t", "1")), []string{"freshness"}},
		{
			"only freshness fails if the view recovers too late from a fault",
			run(hang("alpha", 20, 30), seen("alpha", 21, 20, "t", "1")),
			[]string{"freshness"},
		},
		{
			"only freshness fails if the view never recovers from a fault",
			run(hang("alpha", 20, 30), commit("alpha", 21, "t", "1")),
			[]string{"freshness"},
		},
		{
			"only isolation fails if a view goes stale during a fault on another cluster",
			run(hang("alpha", 20, 30), seen("beta", 22, 15, "t", "1")),
			[]string{"isolation"},
		},
		{
			"only isolation fails if a view lacks several updates from during and after a fault on another cluster",
			run(hang("alpha", 20, 30), commit("beta", 22, "t", "1"), commit("beta", 25, "t", "2"), commit("beta", 33, "t", "3"),
				show("beta", 36, "t", "3")),
			[]string{"isolation"},
		},
		{
			"only freshness fails if a view was already stale before a fault on another cluster",
			run(seen("beta", 17.9, 6, "t", "1"), hang("alpha", 20, 30)),
			[]string{"freshness"},
		},
		{
			"only the nothing-lost check fails if the view shows a value that was never committed",
			run(show("alpha", 20, "t", "5")),
			[]string{"nothing lost"},
		},
		{
			"only the nothing-lost check fails if an entry vanishes from the view for a moment",
			run(seen("alpha", 10, 0.1, "b", "up"), show("alpha", 20, "b", ""), show("alpha", 20.1, "b", "up")),
			[]string{"nothing lost"},
		},
		{
			"only the no-way-back check fails if the view shows an older value for a moment",
			run(seen("alpha", 10, 0.1, "b", "1"), seen("alpha", 11, 0.1, "b", "2"), show("alpha", 20, "b", "1"),
				show("alpha", 20.1, "b", "2")),
			[]string{"no way back"},
		},
		{
			"freshness and isolation both fail if the faulty cluster and the healthy one have stale views",
			run(hang("alpha", 20, 30), seen("alpha", 21, 20, "t", "1"), seen("beta", 22, 2.1, "t", "1")),
			[]string{"freshness", "isolation"},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			require.Equal(t, test.want, failures(test.history))
		})
	}
}
