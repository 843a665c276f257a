package harness_test

import (
	"context"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bench"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// runCounters executes body with a manager that publishes a view of the counters only if publishes returns true. publishes may change the
// view. The run lasts no longer than its checks need, like a run of the benchmark.
func runCounters(t *testing.T, load *harness.Workload, publishes func(harness.View) bool, body func(*harness.World)) *harness.Result {
	testutil.SkipIfShort(t)
	candidate := counters.Watching()
	candidate.Workloads = []*harness.Workload{load}
	candidate.New = harness.Mirror{Follow: func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
		return counters.Watch(ctx, client, func(v harness.View) {
			if publishes(v) {
				publish(v)
			}
		})
	}}.New

	timing := candidate.TimingOn(virtual.New(t, 1))
	timing.Stay = 0
	s := harness.Scenario{Name: "measure", Clusters: oneMember, Body: body}
	return harness.Execute(t.Context(), virtual.New(t, 1), s, candidate, harness.Options{Seed: 1, Timing: &timing})
}

// The view stalls during a fault of 10 s, and is fresh again at its end. Each case stalls it once more, counting from that end.
func TestMeasurementOutlastsAHealedFault(t *testing.T) {
	for name, c := range map[string]struct {
		from, to time.Duration
		want     float64 // in seconds; negative if the view never recovers
	}{
		"one fresh view is no recovery": {time.Second, time.Hour, -1},
		"a later stall is a part of it": {10 * time.Second, 20 * time.Second, 20},
	} {
		t.Run(name, func(t *testing.T) {
			var healed atomic.Pointer[time.Time]
			publishes := func(harness.View) bool {
				at := healed.Load()
				return at == nil || time.Since(*at) >= 0 && time.Since(*at) < c.from || time.Since(*at) >= c.to
			}
			m := bench.Of(runCounters(t, counters.Workload(), publishes, func(w *harness.World) {
				w.StartManager()
				healed.Store(new(time.Now().Add(10 * time.Second)))
				injection := w.Inject(fault.DropProgress(w.Cluster("alpha").Leader()))
				w.Sleep(10 * time.Second)
				injection.HealAndMeasure(w.Cluster("alpha"), time.Minute)
			}))

			require.Empty(t, m.Failure)
			require.Equal(t, c.want < 0, m.Took < 0, m.Took)
			require.InDelta(t, max(c.want, 0), m.Took.Seconds(), 1)
			require.Greater(t, m.Length, 30*time.Second)
		})
	}
}

// One key changes every 30 s. From the fault on, the view lacks that key's updates, but shows those of the other key.
func TestMeasurementWaitsForARareKey(t *testing.T) {
	rare := harness.Subject{Kind: "counter", Name: "rare"}
	writeRarely := func(ctx context.Context, l *harness.Ledger) error {
		for n := 1; ; n++ {
			if err := l.Write(ctx, rare, strconv.Itoa(n), clientv3.OpPut(counters.Prefix+rare.Name, strconv.Itoa(n))); err != nil {
				return err
			}
			select {
			case <-time.After(30 * time.Second):
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	load := counters.Workload()
	programs := append(load.Programs(), harness.Program{Name: "rare", Run: writeRarely})
	load.Programs = func() []harness.Program { return programs }

	publishes := func(v harness.View) bool {
		v.Facts[rare] = min(v.Facts[rare], "2")
		return true
	}
	m := bench.Of(runCounters(t, load, publishes, func(w *harness.World) {
		w.StartManager()
		w.Sleep(35 * time.Second)
		w.Inject(fault.SlowDisk(w.Cluster("alpha").Leader(), time.Millisecond)).Measure(w.Cluster("alpha"), time.Minute)
	}))
	require.Empty(t, m.Failure)
	require.Negative(t, m.Took)
}

// The view recovers from a fault, and stops for good when the scenario has measured that recovery.
func TestStaleEndLeavesTheLastFaultWithoutATime(t *testing.T) {
	run := func(t *testing.T, wait func(*harness.World, *harness.Injection), hasLaterFault bool) *harness.Result {
		var stopped atomic.Bool
		return runCounters(t, counters.Workload(), func(harness.View) bool { return !stopped.Load() }, func(w *harness.World) {
			w.StartManager()
			leader := w.Cluster("alpha").Leader()
			wait(w, w.Inject(fault.DropProgress(leader)))
			stopped.Store(true)
			if hasLaterFault {
				w.Inject(fault.SlowDisk(leader, time.Millisecond))
			}
		})
	}
	requireRecovery := func(w *harness.World, i *harness.Injection) { i.RequireRecovery(w.Cluster("alpha")) }

	t.Run("in a scenario", func(t *testing.T) { require.Negative(t, run(t, requireRecovery, false).Recovery) })
	t.Run("an earlier fault keeps its time", func(t *testing.T) {
		r := run(t, requireRecovery, true)
		require.False(t, check.EndsUnrecovered(r.Record, "alpha", r.Record.Faults[1].From))
		require.Negative(t, r.Recovery, "the run reports its longest recovery, which is that from the later fault")
	})
	t.Run("in a benchmark", func(t *testing.T) {
		m := bench.Of(run(t, measure, false))
		require.Negative(t, m.Took)
		require.Contains(t, m.Problem, "freshness")
	})
}

// A turn is one use of a lock. The manager holds the lock for holds, or until it loses it, and then pauses.
type turn struct{ holds, pause time.Duration }

// The instances of the manager share a list of turns for one lock, and leave that lock alone when the list is used up.
func TestBenchMeasuresEachLockThatNeedsAnOwner(t *testing.T) {
	const s, forever = time.Second, time.Hour
	cases := bench.Cases()
	outage := cases[slices.IndexFunc(cases, func(c bench.Case) bool { return c.Name == "long-outage" })]
	killed := bench.Case{Name: "killed", Fault: "Kill(alpha/leader)"}
	lost := bench.Case{Name: "lost", Fault: "LoseLease(alpha)"}

	for name, c := range map[string]struct {
		fault bench.Case
		turns []turn
		// leads means that the manager also keeps a leader's lock.
		leads bool
		want  string
	}{
		"a lost lock needs a new owner":         {lost, []turn{{forever, 0}}, true, "never"},
		"so does one that was free before":      {lost, []turn{{s, 3 * s}, {0, 3 * s}, {forever, 0}}, true, "never"},
		"a leader steps down in an outage":      {outage, []turn{{20 * s, 0}}, true, "never"},
		"a lock for the start stays free":       {outage, []turn{{5 * s, 0}}, true, "recovers"},
		"the last migration ends in an outage":  {outage, []turn{{9 * s, 0}, {9 * s, 0}}, true, "recovers"},
		"the last migration ends after a crash": {killed, []turn{{12 * s, 0}, {18 * s, 0}}, true, "recovers"},
		"the only lock guards frequent jobs":    {killed, slices.Repeat([]turn{{s, 0}}, 300), false, "recovers"},
		"the only lock's frequent jobs stop":    {outage, slices.Repeat([]turn{{s, 0}}, 10), false, "never"},
		"the only lock guards rare jobs":        {killed, slices.Repeat([]turn{{s, 10 * s}}, 60), false, "unmeasured"},
	} {
		t.Run(name, func(t *testing.T) {
			testutil.SkipIfShort(t)
			leader := harness.Lock{Subject: harness.Subject{Name: "leader"}, Prefix: "/leader/"}
			locks := []harness.Lock{{Subject: harness.Subject{Name: "second"}, Prefix: "/second/"}}
			if c.leads {
				locks = append(locks, leader)
			}
			load := harness.Writes(map[string]string{"/counter": "{n}"})
			load.SetLocks(locks...)

			var taken atomic.Int64
			ownAll := func(ctx context.Context, client *clientv3.Client, l harness.Lock, owns func(bool)) error {
				if l.Subject == leader.Subject {
					return own(ctx, client, l, owns)
				}
				i := int(taken.Add(1)) - 1
				if i >= len(c.turns) {
					return nil
				}
				return c.turns[i].take(ctx, client, l, owns)
			}

			candidate := harness.NewOwner("locks", harness.Mirror{Own: ownAll}, load)
			candidate.Client = harness.RecommendedSettings
			m := bench.Measure(t.Context(), virtual.New(t, 1), c.fault, candidate, bench.Options{Seed: 1})
			if c.want == "unmeasured" {
				require.Contains(t, m.Failure, "leaves all its locks free")
				require.True(t, m.NotJudged)
				return
			}
			require.Empty(t, m.Failure)
			require.Equal(t, c.want == "never", m.Took < 0, "%+v", m)
		})
	}
}

func (u turn) take(ctx context.Context, client *clientv3.Client, l harness.Lock, owns func(bool)) error {
	holding, cancel := context.WithCancel(ctx)
	defer cancel()
	err := own(holding, client, l, func(isOwner bool) {
		owns(isOwner)
		if isOwner {
			time.AfterFunc(u.holds, cancel)
		}
	})
	select {
	case <-time.After(u.pause):
	case <-ctx.Done():
	}
	return err
}
