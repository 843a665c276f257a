package instance_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/flawed"
	"github.com/stormwatch/stormwatch/fakes/tidb"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// runWorkload runs a workload in virtual time while the function during runs, and returns the record. It uses a flawed manager, which is
// good enough because the run has no faults.
func runWorkload(t *testing.T, workload string, during func(*harness.World)) *record.Record {
	t.Helper()
	s := harness.Scenario{Name: "live", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: func(w *harness.World) {
		w.StartManager()
		during(w)
	}}
	r := harness.Run(t, virtual.New(t, 1), s, flawed.All()[0], harness.Options{Seed: 1, Workload: workload})
	require.Equal(t, record.Passed, r.Outcome)
	return r.Record
}

// forEachWorkload calls f for each workload.
func forEachWorkload(t *testing.T, f func(*testing.T, *harness.Workload)) {
	for _, w := range flawed.All()[0].Workloads {
		t.Run(w.Name, func(t *testing.T) { f(t, w) })
	}
}

// instanceCommits returns the commits of the instances, which are all commits except those of checkpoints. The workload sometimes makes a
// checkpoint malformed, which would look like an instance that has gone.
func instanceCommits(r *record.Record) []record.Commit {
	return slices.DeleteFunc(slices.Clone(r.Commits), func(c record.Commit) bool { return c.Subject.Kind == tidb.Checkpoint })
}

func TestWriteIntervalMatchesWorkloadKind(t *testing.T) {
	testutil.SkipIfShort(t)
	forEachWorkload(t, func(t *testing.T, w *harness.Workload) {
		rec := runWorkload(t, w.Name, func(w *harness.World) { w.Sleep(3 * time.Minute) })
		for _, k := range w.Kinds {
			var last, longest time.Duration
			for _, c := range rec.Commits {
				if c.Subject.Kind != k.Name || c.At > rec.LoadPauses[0].From {
					continue
				}
				if last > 0 {
					longest = max(longest, c.At-last)
				}
				last = c.At
			}
			require.InDelta(t, float64(k.Every)*rec.Timing.Load.Seconds(), longest.Seconds(), rec.Timing.Heartbeat.Seconds(), k.Name)
		}
	})
}

func TestInstancesComeAndGo(t *testing.T) {
	forEachWorkload(t, func(t *testing.T, w *harness.Workload) {
		gone := map[record.Subject]int{}
		for _, c := range instanceCommits(runWorkload(t, w.Name, func(w *harness.World) { w.Sleep(time.Minute) })) {
			if c.Value == "" {
				require.Positive(t, c.Revision, "%s was lost by accident", c.Subject)
				gone[c.Subject]++
			}
		}
		require.NotEmpty(t, gone)
		for subject, times := range gone {
			require.GreaterOrEqual(t, times, 2, subject)
		}
	})
}

// The workload does not learn at which revision an instance's lease was lost. So it records the instance's disappearance as a commit
// without a revision, and then starts the instance again.
func TestInstanceRestartsAfterLostLease(t *testing.T) {
	testutil.SkipIfShort(t)
	forEachWorkload(t, func(t *testing.T, w *harness.Workload) {
		var lost time.Duration
		rec := runWorkload(t, w.Name, func(w *harness.World) {
			w.Sleep(w.Timing().Election)
			lost = w.Elapsed()
			revokeAll(t, w)
			w.Sleep(2 * w.Timing().Stay)
		})
		again := map[record.Subject]string{}
		commits := instanceCommits(rec)
		for i, c := range commits {
			if c.Value != "" || c.Revision != 0 {
				continue
			}
			require.Less(t, c.Begun, lost, "the last time that the lease was found alive")
			require.Greater(t, c.At, lost)
			for _, later := range commits[i+1:] {
				if later.Subject == c.Subject && again[c.Subject] == "" {
					again[c.Subject] = later.Value
				}
			}
			require.NotEmpty(t, again[c.Subject], c.Subject)
		}
		require.GreaterOrEqual(t, len(again), 2, fmt.Sprint(again))
	})
}

func revokeAll(t *testing.T, w *harness.World) {
	member, err := w.Cluster("alpha").Leader().Direct()
	require.NoError(t, err)
	resp, err := member.Client.Leases(member.Ctx())
	require.NoError(t, err)
	require.NotEmpty(t, resp.Leases)
	for _, l := range resp.Leases {
		_, err := member.Client.Revoke(member.Ctx(), clientv3.LeaseID(l.ID))
		require.NoError(t, err)
	}
}

// A restore can bring back the key of an instance that has stopped, under a lease that nobody renews. The instance does not start again
// while the load is paused, so the workload must notice and record that the lease expires.
func TestRestoredInstanceExpires(t *testing.T) {
	testutil.Long(t)
	forEachWorkload(t, func(t *testing.T, workload *harness.Workload) {
		const step = time.Second
		expired, ttl := 0, bound.Production().LeaseTTL
		// The instances start and stop at different intervals, so try the backup at ten different times.
		for later := range 10 * time.Second / step {
			var restored time.Duration
			s := harness.Scenario{Name: "restored", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: func(w *harness.World) {
				w.StartManager()
				alpha := w.Cluster("alpha")
				w.Sleep(5*time.Second + later*step)
				w.Inject(fault.Backup(alpha))
				w.Sleep(4 * time.Second)
				resume := alpha.PauseLoad()
				w.Inject(fault.Restore(alpha))
				restored = w.Elapsed()
				w.Sleep(2 * w.Timing().Stay)
				resume()
			}}
			// This manager does not notice a restore and may fail, so the test ignores the verdicts and reads only the recorded commits.
			rec := harness.Execute(t.Context(), virtual.New(t, 1), s, flawed.All()[0],
				harness.Options{Seed: 1, Workload: workload.Name}).Record
			back := map[record.Subject]bool{}
			for _, c := range instanceCommits(rec) {
				back[c.Subject] = back[c.Subject] || c.Restored && c.Value != ""
				if c.Value != "" || c.Revision != 0 || !back[c.Subject] || c.Begun < restored {
					continue
				}
				expired++
				require.Greater(t, c.At, restored+ttl, c.Subject)
				require.Less(t, c.At, restored+2*rec.Timing.Stay, c.Subject)
			}
		}
		require.Positive(t, expired)
	})
}
