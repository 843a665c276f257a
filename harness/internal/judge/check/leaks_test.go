package check

import (
	"strings"
	"testing"

	"github.com/stormwatch/stormwatch/harness/record"
)

func leftover(when float64, after, what string) event {
	return func(r *record.Record) {
		r.Left = append(r.Left, record.Leftover{At: at(when), After: after, What: what, Goroutine: strings.HasPrefix(what, "goroutine")})
	}
}

func closedAt(when float64) event {
	return func(r *record.Record) { r.ManagerClosed = at(when) }
}

// unreachable adds a fault that keeps clients from reaching m1 of cluster beta.
func unreachable(from, to float64) event {
	return func(r *record.Record) {
		fault("beta", "Blackhole", from, to, record.FailoverBound{})(r)
		withEffect(record.Unreachable, "m1")(r)
	}
}

func TestCloseMustLeaveNothingBehind(t *testing.T) {
	checkHistories(t, Leaks{}, []verdictCase{
		{
			name:    "passes if Close returns promptly and leaves nothing",
			history: run(), want: record.Passed, evidence: []string{`^nothing left, Close took 100ms of 2s allowed$`},
		},
		{
			name: "passes if the manager was never closed", history: run(neverClosed), want: record.Passed,
			evidence: []string{`^nothing left, the manager was never closed$`},
		},
		{name: "passes if Close takes exactly the 2 s that are allowed", history: run(closedAt(52)), want: record.Passed},
		{
			name:    "fails if Close takes 2.6 s during a fault",
			history: run(closedAt(52.6), hang("beta", 40, never)),
			want:    record.Failed,
			evidence: []string{
				`^Close, called at 50\.000s, took 2\.6s of 2s allowed; at 50\.000s alpha/m1 led; beta/m1 ` +
					`led, HangDisk\(beta/m1\) in force$`,
			},
		},
		{
			name:     "passes if a separate process takes 5 s to exit",
			history:  run(closedAt(55), func(r *record.Record) { r.Outlives = true }),
			want:     record.Passed,
			evidence: []string{`^no watch left behind by a move to another member; a separate process`},
		},
		{
			name:    "fails for a slow Close even if a member becomes unreachable just after the call",
			history: run(closedAt(52.6), unreachable(50.1, 58)),
			want:    record.Failed, evidence: []string{`^Close, called at 50\.000s, took 2\.6s of 2s allowed; `},
		},
		{
			name:     "fails if Close never returns",
			history:  run(closedAt(never)),
			want:     record.Failed,
			evidence: []string{`^Close, called at 50\.000s, had not returned after 4s, 2s allowed; at 50\.000s alpha/m1 led; `},
		},
		{
			name: "fails and lists the lease and the watch that were left in a fixed order",
			history: run(leftover(51, "Close", "lease 7b in beta"), leftover(20, "a reload removed alpha", "watch 3 on alpha/m1"),
				leftover(51, "Close", "goroutine: 2 × run")),
			want: record.Failed,
			evidence: []string{
				`^lease 7b in beta still there at 51\.000s, after Close; watch 3 on alpha/m1 still there at 20\.000s, after a reload ` +
					`removed alpha$`,
			},
		},
	})
}
