package check

import (
	"testing"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

// updates commits n updates in each second of a period. For each update, the manager makes the given number of dials and as many reads.
func updates(from, to, n, dials int) event {
	return func(r *record.Record) {
		for s := from; s < to; s++ {
			for range n {
				commit("alpha", float64(s), "t", "1")(r)
			}
			traffic("alpha", s, n*dials, 0, n*dials)(r)
		}
	}
}

func prompted(second, dials int) event {
	return func(r *record.Record) {
		r.Prompted = append(r.Prompted, delivery.Traffic{Cluster: "alpha", Second: second, Dials: dials})
	}
}

// Before the traffic that the harness causes is added, the budget is 9 dials per second, or 18 during a fault.
func TestCausedTrafficIsAddedToBudget(t *testing.T) {
	outage := func(dials int) event {
		return all(updates(0, 20, 4, dials), blackhole("alpha", 20, 40), updates(20, 40, 4, 0))
	}
	checkHistories(t, Gentleness{}, []verdictCase{
		{
			name:    "passes with 29 dials in a second if the harness's probes caused 20 of them",
			history: run(traffic("alpha", 20, 29, 0, 0), prompted(20, 20)), want: record.Passed,
		},
		{
			name:    "fails with 30 dials in a second if the harness's probes caused only 20 of them",
			history: run(traffic("alpha", 20, 30, 0, 0), prompted(20, 20)),
			want:    record.Failed, evidence: []string{`30 dials .*, 1 more than allowed`},
		},
		{
			name:    "passes if the manager dials once for each update of a burst",
			history: run(updates(0, 20, 2, 1), updates(20, 21, 80, 1)), want: record.Passed,
		},
		{
			name: "passes if the manager dials for a burst of updates 2 s after the burst", want: record.Passed,
			history: run(updates(0, 20, 2, 1), updates(20, 21, 80, 0), traffic("alpha", 22, 80, 0, 80)),
		},
		{
			name:    "passes if the manager dials for the updates of a long fault just after the fault",
			history: run(outage(1), traffic("alpha", 41, 80, 0, 200)), want: record.Passed,
		},
		{
			name:    "fails if the manager dials for the updates of a long fault 9 s after the fault",
			history: run(outage(1), traffic("alpha", 49, 80, 0, 0)), want: record.Failed, evidence: []string{`80 dials from 49s`},
		},
		{
			name:    "fails at one dial over the budget if the manager does not normally dial for updates",
			history: run(outage(0), traffic("alpha", 39, 19, 0, 0)),
			want:    record.Failed, evidence: []string{`19 dials .*, 1 more than allowed`},
		},
		{
			name:    "fails at 500 dials in a second of a fault even if the manager normally dials for each update",
			history: run(outage(1), traffic("alpha", 39, 500, 0, 0)), want: record.Failed, evidence: []string{`500 dials`},
		},
		{
			name:    "fails if the manager dials 50 times for each update",
			history: run(updates(0, 50, 2, 50)), want: record.Failed, evidence: []string{`100 dials .*while nothing was wrong`},
		},
	})
}
