package shrink

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// searchFor returns a search for the cause of the failure of the schedule text. Nothing is really run: a schedule fails if bad returns true
// for it.
func searchFor(t *testing.T, text string, bad func(schedule.Schedule) bool) *search {
	t.Helper()
	s := parse(t, text)
	require.True(t, bad(s))
	try := fakeTry(bad)
	r, err := try(t.Context(), s)
	require.NoError(t, err)
	return &search{
		Shrinker: Shrinker{Try: try, AtOnce: 1}, ctx: t.Context(), fails: Found{Check: failingCheck}.Fails,
		cache: map[string]*outcome{}, best: s, result: r,
	}
}

// stepLength returns how long the step with the given action lasts, or zero if s has no such step.
func stepLength(s schedule.Schedule, action string) time.Duration {
	found, ok := findStep(s, action)
	if !ok {
		return 0
	}
	return stepEnd(found, s.End()) - found.At
}

func TestCauseIsEarliestUnhealableInstant(t *testing.T) {
	for name, c := range map[string]struct {
		text string
		bad  func(schedule.Schedule) bool
		want time.Duration
	}{
		"is 7.3 s into a fault that must last that long to cause the failure": {
			"cluster alpha 3; 5s for 30s HangDisk(alpha/m1); until 1m",
			func(s schedule.Schedule) bool { return stepLength(s, "HangDisk(alpha/m1)") >= 7300*time.Millisecond },
			12300 * time.Millisecond,
		},
		"is 40 s into an endless fault that must last that long to cause the failure": {
			"cluster alpha 3; 5s HangDisk(alpha/m1); until 1m",
			func(s schedule.Schedule) bool { return stepLength(s, "HangDisk(alpha/m1)") >= 40*time.Second },
			45 * time.Second,
		},
		"is the start of a fault that causes the failure however short it is": {
			"cluster alpha 3; 5s for 30s HangDisk(alpha/m1)",
			func(s schedule.Schedule) bool { return stepLength(s, "HangDisk(alpha/m1)") > 0 },
			5 * time.Second,
		},
		"is the time of a compaction that the failure needs": {
			"cluster alpha 3; 5s for 3s Reset(alpha/m1); 20s Compact(alpha)",
			func(s schedule.Schedule) bool { return len(s.Steps) == 2 },
			20 * time.Second,
		},
		"is the time of a reload that causes the failure regardless of the faults around it": {
			"cluster alpha 3; cluster beta 3; 5s for 3s Reset(alpha/m1); 20s Apply(alpha); 30s for 20s Freeze(beta/m1)",
			func(s schedule.Schedule) bool { _, applied := findStep(s, "Apply(alpha)"); return applied },
			20 * time.Second,
		},
		"is after the last heal that prevents the failure even if a very early heal does not prevent it": {
			"cluster alpha 3; 5s for 30s HangDisk(alpha/m1); 25s for 1s Reset(alpha/m1)",
			func(s schedule.Schedule) bool {
				d := stepLength(s, "HangDisk(alpha/m1)")
				return d > 0 && d < 2*time.Second || d > 21*time.Second
			},
			26 * time.Second,
		},
		"is the end of a fault if the failure needs its whole length": {
			"cluster alpha 3; 5s for 30s HangDisk(alpha/m1); until 40s",
			func(s schedule.Schedule) bool {
				return stepLength(s, "HangDisk(alpha/m1)") == 30*time.Second && s.End() == 40*time.Second
			},
			35 * time.Second,
		},
	} {
		t.Run(name, func(t *testing.T) {
			x := searchFor(t, c.text, c.bad)
			cause := x.cause()
			require.InDelta(t, c.want.Seconds(), cause.From.Seconds(), precision.Seconds())
			require.True(t, c.bad(healedAt(x.best, cause.From)))
			require.False(t, c.bad(healedAt(x.best, cause.From-precision)))
			require.Contains(t, cause.Text, "The failure occurs once ")
			require.Less(t, x.tries, 20)
		})
	}
}

func TestCauseOfFailureWithoutFault(t *testing.T) {
	x := searchFor(t, "cluster alpha 3; until 1m", func(schedule.Schedule) bool { return true })
	require.Equal(t, Cause{Text: "The failure occurs even without a fault.", Kind: "no fault"}, x.cause())
	x = searchFor(t, "cluster alpha 3; 5s for 3s Reset(alpha/m1)", func(schedule.Schedule) bool { return true })
	require.Equal(t, Cause{Text: "The failure occurs even without a fault.", Kind: "no fault"}, x.cause())
}

func TestHealedAtKeepsIrreversibleSteps(t *testing.T) {
	s := parse(t, "cluster alpha 3; cluster beta 3; watch alpha/m1; 5s for 30s HangDisk(alpha/m1); 6s for 1s Reset(beta/m1); 7s "+
		"Apply(alpha); 8s Compact(alpha); "+
		"9s Freeze(beta/m1); 10s Rest(alpha); 20s Kill(beta/m2); until 1m")
	require.Equal(t, "cluster alpha 3; cluster beta 3; watch alpha/m1; 5s for 15s HangDisk(alpha/m1); 6s for 1s Reset(beta/m1); 7s "+
		"Apply(alpha); 8s Compact(alpha); "+
		"9s for 11s Freeze(beta/m1); 10s for 10s Rest(alpha); until 1m", healedAt(s, 20*time.Second).Line())
}

// recordWith returns the record of a run with faults. m2 leads alpha until m1 takes over at 9 s; the watch moves from m2 to m3 at 12 s.
func recordWith(faults ...record.Fault) *record.Record {
	rec := record.Empty()
	rec.ManagerReady = time.Second
	rec.Clusters = []record.Cluster{{Name: "alpha", Members: []string{"m1", "m2", "m3"}}, {Name: "beta", Members: []string{"m1"}}}
	rec.Leaders = []record.Leader{
		{Cluster: "alpha", Member: "m2"},
		{At: 9 * time.Second, Cluster: "alpha", Member: "m1"},
		{Cluster: "beta", Member: "m1"},
	}
	rec.Watches = []record.Watch{
		{Cluster: "alpha", Member: "m2", Closed: 12 * time.Second}, {Cluster: "alpha", Member: "m3", Opened: 12 * time.Second, Closed: -1},
	}
	rec.Faults = faults
	return rec
}

// recordedFault returns the record of a fault on the members on. from and to are in seconds.
func recordedFault(text, cluster string, from, to time.Duration, on ...string) record.Fault {
	name, _, _ := strings.Cut(text, "(")
	return record.Fault{
		Name: name, Text: text, On: on, Scope: record.Scope{Cluster: cluster}, From: from * time.Second,
		To: to * time.Second,
	}
}

// withAgainst turns f into a fault between two groups of members, such as a partition. others is the second group.
func withAgainst(f record.Fault, others ...string) record.Fault {
	f.Against = others
	return f
}

func TestCauseTextAndKind(t *testing.T) {
	const start = "cluster alpha 3; cluster beta 1; "
	for name, c := range map[string]struct {
		steps      string
		faults     []record.Fault
		from       time.Duration
		text, kind string
	}{
		"names an active fault with its duration and the role of its member": {
			"5s for 30s HangDisk(alpha/leader)",
			[]record.Fault{recordedFault("HangDisk(alpha/m2)", "alpha", 6, 36, "m2")},
			12300 * time.Millisecond,
			"The failure occurs once HangDisk(alpha/m2) has lasted 7.3s, but not if it ends sooner. " +
				"At that moment: alpha/m1 led, the watch was on alpha/m3.",
			"HangDisk on the watched leader",
		},
		"names the active faults of two clusters and omits a healed fault": {
			"2s for 1s Reset(alpha/m3); 10s for 30s Freeze(alpha/m3); 11s Kill(beta/m1)",
			[]record.Fault{
				recordedFault("Reset(alpha/m3)", "alpha", 3, 4, "m3"), recordedFault("Freeze(alpha/m3)", "alpha", 11, 41, "m3"),
				recordedFault("Kill(beta/m1)", "beta", 12, -1, "m1"),
			},
			13 * time.Second,
			"The failure occurs once Freeze(alpha/m3) has lasted 3.0s and Kill(beta/m1) has lasted 2.0s. " +
				"At that moment: alpha/m1 led, the watch was on alpha/m3; beta/m1 led.",
			"Freeze on a follower and Kill on the only member",
		},
		"gives no duration for a partition that started 1 ms earlier": {
			"5s for 1s Partition([alpha/m2 alpha/m1], [alpha/m3])",
			[]record.Fault{withAgainst(recordedFault("Partition([alpha/m2 alpha/m1], [alpha/m3])", "alpha", 6, 7, "m2", "m1"), "m3")},
			5*time.Second + epsilon,
			"The failure occurs once Partition([alpha/m2 alpha/m1], [alpha/m3]) has begun. " +
				"At that moment: alpha/m2 led, the watch was on alpha/m2.",
			"Partition of a follower, the watched leader",
		},
		"names the latest fault if no fault is active any more": {
			"5s for 1s SlowDisk(alpha/m1, 50ms); 7s Compact(alpha)",
			[]record.Fault{recordedFault("SlowDisk(alpha/m1, 50ms)", "alpha", 6, 7, "m1"), recordedFault("Compact(alpha)", "alpha", 8, 8)},
			9 * time.Second,
			"The failure occurs once 2.0s have passed since Compact(alpha). " +
				"At that moment: alpha/m1 led, the watch was on alpha/m2.",
			"after Compact",
		},
		"names both a lasting and an instant fault that have just begun together": {
			"5s for 1s Reset(alpha/m2); 5s Compact(alpha)",
			[]record.Fault{recordedFault("Reset(alpha/m2)", "alpha", 6, 7, "m2"), recordedFault("Compact(alpha)", "alpha", 6, 6)},
			5*time.Second + epsilon,
			"The failure occurs once Reset(alpha/m2) has begun and Compact(alpha) has begun. " +
				"At that moment: alpha/m2 led, the watch was on alpha/m2.",
			"Reset on the watched leader and Compact",
		},
		"names a reload that has just removed a cluster": {
			"5s Apply(beta)", nil, 5*time.Second + epsilon,
			"The failure occurs once Apply(beta) has begun. " +
				"At that moment: alpha/m2 led, the watch was on alpha/m2.",
			"a reload that removes a cluster",
		},
		"names only the later of two past reloads": {
			"5s Apply(beta); 7s Apply(alpha, beta)", nil, 9 * time.Second,
			"The failure occurs once 2.0s have passed since Apply(alpha, beta). " +
				"At that moment: alpha/m1 led, the watch was on alpha/m2.",
			"after a reload that adds a cluster",
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, err := fakeTry(func(schedule.Schedule) bool { return true })(t.Context(), schedule.Schedule{})
			require.NoError(t, err)
			r.Record = recordWith(c.faults...)
			cause := explain(parse(t, start+c.steps), r, c.from)
			require.Equal(t, c.text, cause.Text)
			require.Equal(t, c.kind, cause.Kind)
		})
	}
}

func TestCauseOfCrashNamesStepsOfTheSchedule(t *testing.T) {
	crash := &harness.Result{Record: record.Empty(), Verdicts: []record.Verdict{{Outcome: record.Failed, EndedRun: true}}}
	for name, c := range map[string]struct{ steps, kind, text string }{
		"an active fault is the cause": {
			"1s for 6s Isolate(alpha/follower)", "Isolate", "Isolate(alpha/follower) has lasted 4.0s, but not if it ends sooner",
		},
		"a healed fault and a later fault are left out": {
			"0s for 1s Kill(alpha/m1); 2s Freeze(alpha/m2); 9s Compact(alpha)", "Freeze",
			"Freeze(alpha/m2) has lasted 3.0s, but not if it ends sooner",
		},
		"without an active fault, the latest is the cause": {
			"2s Compact(alpha)", "after Compact", "3.0s have passed since Compact(alpha)",
		},
		"a reload is named once": {
			"4.999s Apply(alpha)", "a reload that removes a cluster", "Apply(alpha) has begun",
		},
	} {
		t.Run(name, func(t *testing.T) {
			cause := explain(parse(t, c.steps), crash, 5*time.Second)
			require.Equal(t, c.kind, cause.Kind)
			require.Equal(t, "The failure occurs once "+c.text+".", cause.Text)
		})
	}
}

func TestCauseNamesOnlyTheSteps(t *testing.T) {
	r := &harness.Result{Record: record.Empty()}
	r.Record.Faults = []record.Fault{
		{Name: "Restore", Text: "Restore(alpha)", From: time.Second, To: -1},
		{Name: "Kill", Text: "Kill(alpha/m1)", From: time.Second, To: -1},
	}
	cause := explain(parse(t, "0s Backup(alpha); 1s Restore(alpha)"), r, time.Second+epsilon)
	require.Contains(t, cause.Text, "Restore(alpha) has begun")
	require.NotContains(t, cause.Text, "Kill")
	require.Equal(t, "Restore and Kill", cause.Kind)
}

func TestCauseOfShrunkFaultTakesFewRuns(t *testing.T) {
	x := searchFor(t, "cluster alpha 3; 0s for 53s HangDisk(alpha/m1)", func(s schedule.Schedule) bool {
		return stepLength(s, "HangDisk(alpha/m1)") >= 52500*time.Millisecond
	})
	require.InDelta(t, 52.5, x.cause().From.Seconds(), precision.Seconds())
	require.LessOrEqual(t, x.tries, 6)
}

func TestCauseNamesRivalAndClose(t *testing.T) {
	kill := record.Fault{Name: "Kill", Text: "Kill(alpha/m1)", From: time.Second, To: -1}
	for _, c := range []struct {
		steps, text, kind string
		faults            []record.Fault
	}{
		{"5s for 20s Rival(); 9s Close()", "Rival() has begun", "no fault", nil},
		{"1s Kill(alpha/m1); 5s Close()", "Kill(alpha/m1) has lasted 4.0s and Close() has begun", "Kill", []record.Fault{kill}},
	} {
		r := &harness.Result{Record: record.Empty()}
		r.Record.Faults = c.faults
		cause := explain(parse(t, c.steps), r, 5*time.Second+epsilon)
		require.Contains(t, cause.Text, "The failure occurs once "+c.text+". ")
		require.Equal(t, c.kind, cause.Kind)
	}
}
