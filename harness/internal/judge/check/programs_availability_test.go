package check

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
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

// viewFromProbes marks the probes as the source of the view, as for a program whose state the harness reads from the probe's output.
func viewFromProbes(r *record.Record) {
	for i := range r.Probes {
		r.Probes[i].View = true
	}
}

func TestAvailabilityCountsFailuresPerWindow(t *testing.T) {
	checkHistories(t, Availability{}, []verdictCase{
		{
			name:    "passes with two failed probes",
			history: run(runProbes(20, 21)), want: record.Passed, evidence: []string{"2 of 100 counted probes"},
		},
		{name: "passes with three failures spread over 21 probes", history: run(runProbes(20, 25, 30)), want: record.Passed},
		{
			name: "fails with three failures within 20 probes", history: run(runProbes(20, 25, 29.5)),
			want: record.Failed, evidence: []string{"3 of 20 probes failed while nothing", "status 22"},
		},
		{
			name:    "fails with three failures after the failover bound of an active fault",
			history: run(blackhole("alpha", 10, 40), runProbes(15, 16, 17)),
			want:    record.Failed, evidence: []string{`3 of 5 probes failed 5s or more after Blackhole\(alpha/m1\) began`},
		},
		{
			name:    "is skipped if an outage leaves fewer than 20 probes that count",
			history: run(noReads("alpha", 10, 42), runProbes()), want: record.Skipped,
			evidence: []string{"takes 20 probes"},
		},
	})
}

func TestAvailabilityExcusesProbes(t *testing.T) {
	outage := runProbes(probeTimes(20, 26)...)
	onlyM1 := func(r *record.Record) {
		r.ControlReads = slices.DeleteFunc(r.ControlReads, func(s disruption.ControlRead) bool { return s.Member != "m1" })
	}
	restart := func(r *record.Record) {
		allowance := record.FailoverBound{Name: record.UserLimit, Recovery: at(10)}
		r.Faults = append(r.Faults, record.Fault{Scope: record.Scope{Manager: 1}, From: at(19), To: at(19), Bound: allowance})
	}
	deleted := all(commit("alpha", 19.9, "b", ""), commit("alpha", 26, "b", "2"))
	answers := controlReads("alpha", 0, 50, 0)
	checkHistories(t, Availability{}, []verdictCase{
		{name: "passes if the probes fail within the failover bound", history: run(hang("alpha", 19, 45), outage), want: record.Passed},
		{name: "passes if the control client's reads fail too", history: run(noReads("alpha", 10, 26), outage), want: record.Passed},
		{
			name:    "passes if etcd is slow to answer the control client",
			history: run(controlReads("alpha", 19, 26, 0.9), outage), want: record.Passed,
		},
		{
			name:    "passes if the fault is on the program's only endpoint",
			history: run(blackhole("alpha", 10, 26), answers, onlyM1, outage), want: record.Passed,
		},
		{
			name:    "fails if the fault is on only one of three endpoints",
			history: run(blackhole("alpha", 10, 26), answers, outage), want: record.Failed,
		},
		{
			name:    "passes if the probes fail within the user limit after the program is restarted",
			history: run(restart, outage), want: record.Passed,
		},
		{
			name:    "passes if the workload has deleted the key that the probe shows",
			history: run(deleted, outage, viewFromProbes), want: record.Passed,
		},
		{name: "fails if the workload has deleted a key that the probe does not show", history: run(deleted, outage), want: record.Failed},
		{
			name:    "passes if the probes fail before the program is ready",
			history: run(outage, func(r *record.Record) { r.ManagerReady = at(26) }), want: record.Passed,
		},
	})
}

// A read of the control client is recorded only when it ends. If the read was slow, the probes that ran meanwhile stop counting. The run
// must therefore go on until enough probes count even after such a read has ended.
func TestLateReadLeavesAWindowOfProbes(t *testing.T) {
	atEnd := Wait{Stage: StageEnd}
	for name, lag := range map[string]float64{
		"enough probes count if a control read is slow":                     0.9,
		"enough probes count if a control read exceeds the request timeout": 1.5,
		"enough probes count if a control read is never answered":           never,
	} {
		t.Run(name, func(t *testing.T) {
			const sent = 9.5 // The control read is sent together with the twentieth probe.
			ended := sent + lag
			if lag == never {
				ended = sent + disruption.ControlTimeout(timing()).Seconds()
			}

			before := all(runProbes(), controlReads("alpha", 0, sent, 0))
			after := all(before, controlReads("alpha", sent, sent+0.5, lag), controlReads("alpha", ended, 50, 0))
			waits := func(now float64) bool {
				history := before
				if now >= ended {
					history = after
				}
				needs := Availability{}.needs(newManagers(ongoing(now, history))[0], atEnd)
				_, pending := LastNeed(needs, at(now))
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
	// The first instance holds the lock until 20 s, and the second holds it from 30 s on. Each row lists when the probes of each instance
	// fail.
	for name, test := range map[string]struct {
		first, second []float64
		want          record.Outcome
	}{
		"passes if each instance answers only while it leads": {probeTimes(20, 50), probeTimes(0, 31), record.Passed},
		"fails if the new leader fails three probes": {
			probeTimes(20, 50), append(probeTimes(0, 31), 40, 41, 42), record.Failed,
		},
		"passes if both instances answer except while there is no leader":         {probeTimes(20, 31), probeTimes(20, 31), record.Passed},
		"fails if one standby answered but the former leader never answers again": {probeTimes(20, 50), probeTimes(20, 31), record.Failed},
	} {
		first, second := run(runProbes(test.first...)), run(runProbes(test.second...))
		first.Owned = []record.Ownership{{Cluster: "alpha", To: at(20), Until: at(20)}}
		second.Owned = []record.Ownership{{Cluster: "alpha", From: at(30), To: at(50), Until: at(50)}}
		second.Manager, first.Others = 2, []*record.Record{second}
		require.Equal(t, test.want, JudgeBy(first, Availability{})[0].Outcome, name)
	}
}

func TestFreshnessOfSampledView(t *testing.T) {
	rest := func(r *record.Record) {
		r.LoadPauses = []record.LoadPause{{Cluster: "alpha", From: at(15), To: at(19)}}
	}
	late := func(lag float64) event { return seen("alpha", 20, lag, "b", "1") }
	checkHistories(t, Freshness{}, []verdictCase{
		{
			name:    "passes if the view exceeds 2 s by no more than the probe's sampling delay",
			history: run(late(2.7), runProbes(), viewFromProbes), want: record.Passed,
		},
		{
			name:    "fails if the view exceeds 2 s by more than the probe's sampling delay",
			history: run(late(2.8), runProbes(), viewFromProbes), want: record.Failed,
		},
		{
			name:    "passes if the view is old only because the probes failed",
			history: run(late(8), runProbes(probeTimes(20, 28)...), viewFromProbes), want: record.Passed,
		},
		{
			name:    "fails for a late update just after a load pause without a fault",
			history: run(rest, late(2.8), runProbes(), viewFromProbes), want: record.Failed,
		},
	})
}
