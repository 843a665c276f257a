package harness_test

import (
	"context"
	"errors"
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/internal/testutil/realtime"
)

// executeEmbedded runs body as a scenario on embedded etcd. It fails the test if the run leaves a goroutine or a directory behind.
func executeEmbedded(
	t *testing.T, clusters []harness.Spec, c harness.Candidate, o harness.Options, body func(*harness.World),
) *harness.Result {
	t.Helper()
	before := goleak.IgnoreCurrent()
	o.Dir = t.TempDir()
	r := harness.Execute(t.Context(), embedded.Engine{}, harness.Scenario{Name: "a-test", Clusters: clusters, Body: body}, c, o)
	goleak.VerifyNone(t, before)
	requireEmpty(t, o.Dir)
	return r
}

func requireEmpty(t *testing.T, dir string) {
	t.Helper()
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left, "the world leaves its directory behind")
}

// requireNotJudged requires that a run was not judged, and returns the cause.
func requireNotJudged(t *testing.T, r *harness.Result) string {
	t.Helper()
	require.Equal(t, record.NotJudged, r.Outcome, r.String())
	require.Empty(t, r.Verdicts, "a run that was not judged says nothing of the manager")
	return r.Cause
}

func TestInvalidWorldIsClosedWithoutVerdict(t *testing.T) {
	testutil.SkipIfShort(t)
	for name, c := range map[string]struct {
		clusters []harness.Spec
		body     func(*harness.World)
		want     string
	}{
		"rejects a scenario without clusters": {nil, startManager, "a world needs at least one cluster"},
		"rejects a cluster without members": {
			[]harness.Spec{{Name: "alpha"}}, startManager, "cluster alpha has 0 members: want 1, 3 or 5",
		},
		"rejects a cluster of two members": {
			[]harness.Spec{{Name: "alpha", Members: 2}}, startManager, "cluster alpha has 2 members: want 1, 3 or 5",
		},
		"rejects two clusters with the same name": {
			[]harness.Spec{{Name: "alpha", Members: 1}, {Name: "alpha", Members: 3}},
			startManager,
			`two clusters are called "alpha"`,
		},
		"rejects a cluster name that is a path": {
			[]harness.Spec{{Name: "../alpha", Members: 1}},
			startManager,
			`cluster name "../alpha": want a lower-case letter`,
		},
		"rejects a scenario that never starts its manager": {
			oneMember, func(*harness.World) {}, "scenario a-test never starts its manager",
		},
		"rejects a scenario that starts its manager twice": {oneMember, func(w *harness.World) {
			w.StartManager()
			w.StartManager()
		}, "the scenario starts its manager twice"},
		"rejects the lookup of an unknown cluster": {
			oneMember, func(w *harness.World) { w.Cluster("omega") }, `no cluster "omega" in this world, only [alpha]`,
		},
		"rejects the lookup of an unknown member": {
			oneMember, func(w *harness.World) { w.Cluster("alpha").Member("m7") },
			`cluster alpha has no member "m7", only [alpha/m1]`,
		},
		"rejects a fault on a member that is down": {threeMembers, func(w *harness.World) {
			m := w.Cluster("alpha").Member("m2")
			w.Inject(fault.Kill(m))
			w.Inject(fault.HangDisk(m))
		}, "HangDisk(alpha/m2): member alpha/m2 is down, and restarts only when its fault is healed"},
		"rejects a partition with an empty group": {oneMember, func(w *harness.World) {
			w.Inject(fault.Partition([]harness.Referrer{w.Cluster("alpha").Member("m1")}, nil))
		}, "Partition([alpha/m1], []): a group is empty"},
		"reports a panic in the scenario as not judged": {oneMember, func(*harness.World) { panic("at the disco") }, "panic: at the disco"},
	} {
		t.Run(name, func(t *testing.T) {
			r := realtime.Repeat(t, func(*realtime.Attempt) *harness.Result {
				return executeEmbedded(t, c.clusters, plain(), harness.Options{Again: "try it again"}, c.body)
			})
			require.Contains(t, requireNotJudged(t, r), c.want)
			require.Contains(t, r.String(), "not judged: ")
			require.Contains(t, r.String(), "again: try it again")
		})
	}
}

func TestInvalidOptionsAreUsageErrors(t *testing.T) {
	timing := bound.Compressed()
	timing.Refresh = timing.LeaseTTL
	impatient := plain()
	impatient.Timing = func(m bound.Manager) bound.Manager {
		m.IdleTimeout = m.ProgressInterval
		return m
	}
	foreign := plain()
	foreign.Kinds = []string{"cuonter"}
	noWorkload := plain()
	noWorkload.Workloads = nil
	for want, run := range map[string]func() *harness.Result{
		"is too slow for a lease of 3s": func() *harness.Result {
			return executeEmbedded(t, oneMember, plain(), harness.Options{Timing: &timing}, startManager)
		},
		"cannot keep an idle timeout of 1s from firing": func() *harness.Result {
			return executeEmbedded(t, oneMember, impatient, harness.Options{}, startManager)
		},
		`shows the kind "cuonter", which the workload counters does not have`: func() *harness.Result {
			return executeEmbedded(t, oneMember, foreign, harness.Options{}, startManager)
		},
		"candidate watching names no workload": func() *harness.Result {
			return executeEmbedded(t, oneMember, noWorkload, harness.Options{}, startManager)
		},
		`cannot be run with the workload "sheep"; it supports counters`: func() *harness.Result {
			return executeEmbedded(t, oneMember, plain(), harness.Options{Workload: "sheep"}, startManager)
		},
		"a world needs at least one cluster": func() *harness.Result {
			return executeEmbedded(t, nil, plain(), harness.Options{}, startManager)
		},
	} {
		r := run()
		require.Contains(t, requireNotJudged(t, r), want)
		require.True(t, r.Usage, want)
	}
}

func TestFailedScenarioHealsActiveFaults(t *testing.T) {
	r := execute(t, threeMembers, plain(), func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager(harness.WatchOn(alpha.Leader()))
		leader := alpha.Leader()
		w.Inject(fault.HangDisk(leader))
		w.Inject(fault.HangApply(leader)).RequireRecovery(alpha)
	})
	requireFailure(t, r, "freshness")
	require.Less(t, r.Recovery, time.Duration(0))
	for _, f := range r.Record.Faults {
		require.GreaterOrEqual(t, f.To, f.From, "%s was not healed", f.Text)
	}
}

func TestWorldClosesAfterGoexit(t *testing.T) {
	before := goleak.IgnoreCurrent()
	dir := t.TempDir()
	ended := make(chan struct{})
	// The scenario calls runtime.Goexit to imitate t.FailNow, which would fail this test. So the run needs its own goroutine.
	go func() {
		defer close(ended)
		harness.Execute(context.Background(), embedded.Engine{},
			harness.Scenario{Name: "a-test", Clusters: oneMember, Body: func(w *harness.World) {
				w.StartManager()
				runtime.Goexit()
			}}, plain(), harness.Options{Dir: dir})
	}()
	<-ended
	goleak.VerifyNone(t, before)
	requireEmpty(t, dir)
}

func TestInterruptedRunIsNotJudged(t *testing.T) {
	testutil.SkipIfShort(t)
	before := goleak.IgnoreCurrent()
	dir := t.TempDir()
	r := realtime.Repeat(t, func(*realtime.Attempt) *harness.Result {
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		return harness.Execute(ctx, embedded.Engine{}, harness.Scenario{Name: "a-test", Clusters: oneMember, Body: func(w *harness.World) {
			w.StartManager()
			interrupt()
			w.Sleep(time.Hour)
		}}, plain(), harness.Options{Dir: dir})
	})
	goleak.VerifyNone(t, before)
	requireEmpty(t, dir)
	require.Contains(t, requireNotJudged(t, r), "interrupted")
	require.Less(t, r.Wall, time.Minute)
}

func TestRunNotJudgedWithoutDirectory(t *testing.T) {
	r := harness.Execute(t.Context(), virtual.New(t, 1), harness.Scenario{Name: "a-test", Clusters: oneMember, Body: startManager}, plain(),
		harness.Options{Dir: "/no/such/folder"})
	require.Contains(t, requireNotJudged(t, r), "a directory for the run's data in /no/such/folder")
}

func TestRunNotJudgedIfWorkloadDies(t *testing.T) {
	for name, die := range map[string]func() error{
		"in program writer of cluster alpha, of the workload, ended: out of ink": func() error { return errors.New("out of ink") },
		"ended: panicked: out of paper":                                          func() error { panic("out of paper") },
		"ended: it returned":                                                     func() error { return nil },
	} {
		w := counters.Workload()
		w.Programs = func() []harness.Program {
			return []harness.Program{
				{Name: "counter", Run: counters.Count},
				{Name: "writer", Run: func(ctx context.Context, _ *harness.Ledger) error {
					if err := wait(ctx, 10*time.Second); err != nil {
						return err
					}
					return die()
				}},
			}
		}
		c := plain()
		c.Workloads = []*harness.Workload{w}
		r := execute(t, oneMember, c, startManager)
		require.Contains(t, "in "+requireNotJudged(t, r), name)
	}
}

// If the workload declares a kind of entry but never writes one, the run cannot judge a manager whose view includes that kind.
func TestRunNotJudgedIfKindUnwritten(t *testing.T) {
	w := counters.Workload()
	w.Kinds = append(w.Kinds, harness.Kind{Name: "sheep", Every: 1})
	c := plain()
	c.Workloads = []*harness.Workload{w}
	r := execute(t, oneMember, c, startManager)
	require.Equal(t, record.NotJudged, r.Outcome, r.String())
	require.Contains(t, r.Cause, "load: alpha: nothing of kind sheep was written")
	c.Kinds = []string{"counter"} // a manager whose view omits the unwritten kind is still judged
	require.Equal(t, record.Passed, execute(t, oneMember, c, startManager).Outcome)
}

// stuckEngine is an engine that reports that its clock stopped.
type stuckEngine struct{ harness.Engine }

func (s stuckEngine) Run(body func()) error {
	return errors.Join(s.Engine.Run(body), stuckError{})
}

type stuckError struct{}

func (stuckError) Error() string { return "virtual time has stood still" }
func (stuckError) Stuck() bool   { return true }

// Virtual time stops if a goroutine blocks on a mutex whose holder is waiting for time to pass. That is a limit of the virtual engine and
// no bug of the manager. So the run is not judged, even if the manager leaves a goroutine behind.
func TestRunNotJudgedIfClockStuck(t *testing.T) {
	s := harness.Scenario{Name: "a-test", Clusters: oneMember, Body: startManager}
	c := wrapPlain(func(m harness.Manager) harness.Manager {
		return applyStub{m, func(ctx context.Context, targets []harness.Target) error {
			go leakedLoop()
			return m.Apply(ctx, targets)
		}}
	})
	r := harness.Execute(t.Context(), stuckEngine{virtual.New(t, 1)}, s, c, harness.Options{Seed: 1})
	require.Contains(t, requireNotJudged(t, r), "virtual time has stood still")
}

func TestInapplicableChecksAreSkipped(t *testing.T) {
	r := execute(t, threeMembers, plain(), func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager(harness.WatchOn(alpha.Leader()))
		resume := alpha.PauseLoad()
		w.Inject(fault.DropProgress(alpha.Leader())).RequireIdleTimeout(alpha)
		resume()
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
	asked := map[string]record.Outcome{}
	for _, v := range r.Verdicts {
		asked[v.Check] = v.Outcome
	}
	for _, checkName := range []string{"idle timeout", "idle timeout said", "own keys"} {
		require.Equal(t, record.Skipped, asked[checkName], checkName)
	}
}

// wait blocks for d. It returns an error if ctx ends first.
func wait(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
