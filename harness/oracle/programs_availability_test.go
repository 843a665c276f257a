package oracle

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/judge/evidence"
	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
	"github.com/stormwatch/stormwatch/harness/record"
)

// runProbes runs a probe twice a second until the manager is closed. The probes that start at the given instants fail.
func runProbes(failures ...float64) event {
	return func(r *record.Record) {
		for when := 0.0; when < 50; when += 0.5 {
			p := record.Probe{From: at(when), To: at(when + 0.1)}
			if slices.Contains(failures, when) {
				p.Error = "exit status 22"
			}
			r.Probes = append(r.Probes, p)
		}
	}
}

// probeTimes returns the starts of all probes in a period.
func probeTimes(from, to float64) (starts []float64) {
	for ; from < to; from += 0.5 {
		starts = append(starts, from)
	}
	return starts
}

// viewFromProbes makes the probes' output the view.
func viewFromProbes(r *record.Record) {
	for i := range r.Probes {
		r.Probes[i].View = true
	}
}

func TestAvailabilityCountsFailuresPerWindow(t *testing.T) {
	checkHistories(t, Availability{}, []verdictCase{
		{name: "two failures", history: run(runProbes(20, 21)), want: record.Passed, evidence: []string{"2 of 100 counted probes"}},
		{name: "three in 21", history: run(runProbes(20, 25, 30)), want: record.Passed},
		{
			name: "three in 20", history: run(runProbes(20, 25, 29.5)),
			evidence: []string{"3 of 20 probes failed while nothing", "status 22"},
		},
		{
			name: "after T", history: run(blackhole("alpha", 10, 40), runProbes(15, 16, 17)),
			evidence: []string{`3 of 5 probes failed 5s or more after Blackhole\(alpha/m1\) began`},
		},
		{
			name: "too few", history: run(noReads("alpha", 10, 42), runProbes()), want: record.NotAsked,
			evidence: []string{"takes 20 probes"},
		},
	})
}

func TestAvailabilityExcusesProbes(t *testing.T) {
	outage := runProbes(probeTimes(20, 26)...)
	onlyM1 := func(r *record.Record) {
		r.Sights = slices.DeleteFunc(r.Sights, func(s record.Sight) bool { return s.Member != "m1" })
	}
	restart := func(r *record.Record) {
		allowance := record.Allowance{Name: record.Promised, Recovery: at(10)}
		r.Faults = append(r.Faults, record.Fault{Scope: record.Scope{Manager: 1}, From: at(19), To: at(19), Allowance: allowance})
	}
	deleted := all(commit("alpha", 19.9, "b", ""), commit("alpha", 26, "b", "2"))
	answers := controlReads("alpha", 0, 50, 0)
	checkHistories(t, Availability{}, []verdictCase{
		{name: "within T", history: run(hang("alpha", 19, 45), outage), want: record.Passed},
		{name: "the control reads fail too", history: run(noReads("alpha", 10, 26), outage), want: record.Passed},
		{name: "slow answers", history: run(controlReads("alpha", 19, 26, 0.9), outage), want: record.Passed},
		{name: "only endpoint", history: run(blackhole("alpha", 10, 26), answers, onlyM1, outage), want: record.Passed},
		{name: "one of three endpoints", history: run(blackhole("alpha", 10, 26), answers, outage)},
		{name: "restart", history: run(restart, outage), want: record.Passed},
		{name: "written key deleted", history: run(deleted, outage, viewFromProbes), want: record.Passed},
		{name: "another key deleted", history: run(deleted, outage)},
		{name: "still starting", history: run(outage, func(r *record.Record) { r.ManagerReady = at(26) }), want: record.Passed},
	})
}

// A read of the control client enters the record only when it ends. It then excuses the probes since it was sent, which counted so far.
func TestLateReadLeavesAWindowOfProbes(t *testing.T) {
	atEnd := evidence.Wait{Stage: evidence.End}
	for name, lag := range map[string]float64{"slow": 0.9, "late": 1.5, "unanswered": never} {
		t.Run(name, func(t *testing.T) {
			const sent = 9.5 // with the twentieth probe
			ended := sent + lag
			if lag == never {
				ended = sent + trouble.ControlTimeout(timing()).Seconds()
			}

			before := all(runProbes(), controlReads("alpha", 0, sent, 0))
			after := all(before, controlReads("alpha", sent, sent+0.5, lag), controlReads("alpha", ended, 50, 0))
			waits := func(now float64) bool {
				history := before
				if now >= ended {
					history = after
				}
				needs := Availability{}.needs(newManagers(ongoing(now, history))[0], atEnd)
				_, pending := evidence.Last(needs, at(now))
				return pending
			}

			closed := 1.0
			for waits(closed) {
				closed += 0.25
			}

			v := judge(Availability{}, run(after, func(r *record.Record) { r.ManagerClose = at(closed) }))
			require.Equal(t, record.Passed, v.Outcome, "closed at %vs: %s", closed, v.Evidence)
		})
	}
}

func TestAvailabilityOfStandbys(t *testing.T) {
	// The lock goes from the first instance to the second, with a gap from 20 s to 30 s.
	for name, test := range map[string]struct {
		first, second []float64
		want          record.Outcome
	}{
		"only leaders answer":            {probeTimes(20, 50), probeTimes(0, 31), record.Passed},
		"the new leader fails":           {probeTimes(20, 50), append(probeTimes(0, 31), 40, 41, 42), record.Failed},
		"standbys forward to the leader": {probeTimes(20, 31), probeTimes(20, 31), record.Passed},
		"a standby stops answering":      {probeTimes(20, 50), probeTimes(20, 31), record.Failed},
	} {
		first, second := run(runProbes(test.first...)), run(runProbes(test.second...))
		first.Owned = []record.Ownership{{Cluster: "alpha", To: at(20), Until: at(20)}}
		second.Owned = []record.Ownership{{Cluster: "alpha", From: at(30), To: at(50), Until: at(50)}}
		second.Manager, first.Others = 2, []*record.Record{second}
		require.Equal(t, test.want, JudgeBy(first, Availability{})[0].Outcome, name)
	}
}

func TestFreshnessOfSampledView(t *testing.T) {
	rest := func(r *record.Record) { r.Rests = []record.Rest{{Cluster: "alpha", From: at(15), To: at(19)}} }
	late := func(lag float64) event { return seen("alpha", 20, lag, "b", "1") }
	checkHistories(t, Freshness{}, []verdictCase{
		{name: "within a sample", history: run(late(2.7), runProbes(), viewFromProbes), want: record.Passed},
		{name: "later", history: run(late(2.8), runProbes(), viewFromProbes)},
		{name: "failed probes", history: run(late(8), runProbes(probeTimes(20, 28)...), viewFromProbes), want: record.Passed},
		{name: "after a calm pause", history: run(rest, late(2.8), runProbes(), viewFromProbes)},
	})
}
