package oracle

import (
	"testing"

	"github.com/stormwatch/stormwatch/harness/record"
)

// updates commits n updates in each second of a period, and the manager dials so often for each.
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
		r.Prompted = append(r.Prompted, record.Traffic{Cluster: "alpha", Second: second, Dials: dials})
	}
}

// Without the harness's doing, 9 dials per second are allowed, and 18 during a fault.
func TestCausedTrafficIsAddedToBudget(t *testing.T) {
	outage := func(dials int) event {
		return all(updates(0, 20, 4, dials), blackhole("alpha", 20, 40), updates(20, 40, 4, 0))
	}
	checkHistories(t, Gentleness{}, []verdictCase{
		{name: "dials for probes", history: run(traffic("alpha", 20, 29, 0, 0), prompted(20, 20)), want: record.Passed},
		{
			name: "too many besides them", history: run(traffic("alpha", 20, 30, 0, 0), prompted(20, 20)),
			evidence: []string{`30 dials .*, 1 more than allowed`},
		},
		{name: "a dial for each update of a burst", history: run(updates(0, 20, 2, 1), updates(20, 21, 80, 1)), want: record.Passed},
		{
			name: "a burst that it works off later", want: record.Passed,
			history: run(updates(0, 20, 2, 1), updates(20, 21, 80, 0), traffic("alpha", 22, 80, 0, 80)),
		},
		{name: "the updates of an outage, after it", history: run(outage(1), traffic("alpha", 41, 80, 0, 200)), want: record.Passed},
		{name: "but not much later", history: run(outage(1), traffic("alpha", 49, 80, 0, 0)), evidence: []string{`80 dials from 49s`}},
		{
			name: "retries of a manager that does not dial for updates", history: run(outage(0), traffic("alpha", 39, 19, 0, 0)),
			evidence: []string{`19 dials .*, 1 more than allowed`},
		},
		{name: "retries of one that does", history: run(outage(1), traffic("alpha", 39, 500, 0, 0)), evidence: []string{`500 dials`}},
		{name: "a busy loop", history: run(updates(0, 50, 2, 50)), evidence: []string{`100 dials .*while nothing was wrong`}},
	})
}
