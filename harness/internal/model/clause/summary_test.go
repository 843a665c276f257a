package clause

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSummaryAddsUpRunsInAnyOrder(t *testing.T) {
	failover := Clause{Kind: Failover, Limit: 5000}
	takeover := Clause{Kind: Takeover, Limit: 5000}
	idle := Clause{Kind: IdleTimeout, Limit: 3000}
	type run struct {
		name    string
		answers []Answer
	}
	runs := []run{
		{"quiet", []Answer{{Clause: idle, State: Held, Quiet: 180_000}, {Clause: failover, State: NotTested}}},
		{"dropped", []Answer{{Clause: idle, State: Held, Took: 3000}, {Clause: failover, State: Held, Took: 500}}},
		{"frozen", []Answer{{Clause: failover, State: Held, Took: 4700}, {Clause: takeover, State: Held, Took: 50}}},
		{"killed", []Answer{{Clause: failover, State: Held, Took: 4700}}},
		{"cut-off", []Answer{{Clause: takeover, State: Broken, Took: 5020, TTL: 30_000}}},
	}

	for range 2 {
		var s Summary
		for _, r := range runs {
			s.Add(r.name, r.answers)
		}
		require.Equal(t, []string{
			"failover within 5s: held in 3 runs, worst 4.7s (frozen)",
			"takeover within 5s: BROKEN in 1 of 2 runs, worst 5.1s (cut-off); the lease's TTL is 30s",
			"idle timeout of 3s: fired after 3.0s of silence; no false alarm in 3 quiet minutes",
		}, s.Lines())
		slices.Reverse(runs)
	}
}

func TestWorstRunIsClosestToItsOwnBound(t *testing.T) {
	derived := func(limit float64) Clause { return Clause{Kind: Failover, Limit: limit, Derived: true} }
	var s Summary
	s.Add("killed", []Answer{{Clause: derived(11_000), State: Held, Took: 9000}})
	s.Add("half-open", []Answer{{Clause: derived(12_000), State: Held, Took: 20_000, Allowed: 22_000}})
	s.Add("blackholed", []Answer{{Clause: derived(12_000), State: Held, Took: 21_000, Allowed: 40_000}})
	want := "failover within the derived bound of 12s: held in 3 runs, worst 20.0s of 22s allowed (half-open)"
	require.Equal(t, []string{want}, s.Lines())
}

func TestLimitOfAFaultIsUntestedUntilItIsAnswered(t *testing.T) {
	var s Summary
	s.Add("a", []Answer{{Clause: Clause{Kind: FaultLimit, Limit: 9000, Fault: "Kill"}, State: NotTested}})
	require.Equal(t, []string{"recovery within 9s after Kill: not tested, since no run could compare a recovery with it"}, s.Lines())

	s.Add("b", []Answer{{Clause: Clause{Kind: KeyBack, Limit: 9000, Fault: "Kill"}, State: Held, Took: 1000}})
	require.Equal(t, []string{"key back within 9s after Kill: held in 1 run, worst 1.0s (b)"}, s.Lines())
}
