package virtual_test

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bench"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/scenarios"
)

// inTest runs f inside a test, because synctest needs a *testing.T and a benchmark has none.
func inTest(b *testing.B, f func(*testing.T)) {
	b.Helper()
	if !bench.InTest(b.Name(), f) {
		b.Fatal("the test in the benchmark failed")
	}
}

// reportSpeed reports how much virtual time passed in a second of the wall clock.
func reportSpeed(b *testing.B, passed time.Duration) {
	b.ReportMetric(passed.Seconds()/b.Elapsed().Seconds(), "virtual-s/wall-s")
}

// BenchmarkStart starts and ends a cluster of three members.
func BenchmarkStart(b *testing.B) {
	var passed time.Duration
	for b.Loop() {
		inTest(b, func(t *testing.T) {
			inLab(t, func(l *lab) {
				l.cluster("alpha", 3)
				passed += l.elapsed()
			})
		})
	}
	reportSpeed(b, passed)
}

// BenchmarkIdle runs an idle cluster of three members for a virtual hour. The time includes starting and stopping the cluster.
func BenchmarkIdle(b *testing.B) {
	var passed time.Duration
	for b.Loop() {
		inTest(b, func(t *testing.T) {
			inLab(t, func(l *lab) {
				l.cluster("alpha", 3)
				sleep(time.Hour)
				passed += l.elapsed()
			})
		})
	}
	reportSpeed(b, passed)
}

// BenchmarkHangs hangs the disk of the leader twenty times in 200 s. The case "bare" has only a client that writes and watches. The case
// "all" is a full run, with the reference manager, the workload and all checks.
func BenchmarkHangs(b *testing.B) {
	b.Run("bare", func(b *testing.B) {
		var passed time.Duration
		for b.Loop() {
			inTest(b, func(t *testing.T) {
				inLab(t, func(l *lab) {
					hangBare(l)
					passed += l.elapsed()
				})
			})
		}
		reportSpeed(b, passed)
	})
	b.Run("all", func(b *testing.B) {
		var passed time.Duration
		for b.Loop() {
			inTest(b, func(t *testing.T) {
				s := harness.Scenario{Name: "hangs", Clusters: []harness.Spec{{Name: "alpha", Members: 3}}, Body: hangAll}
				timing := bound.Production()
				timing.Stay = 0
				r := harness.Execute(t.Context(), virtual.New(t, 1), s, scenarios.Reference(), harness.Options{Seed: 1, Timing: &timing})
				require.Equal(t, record.Passed, r.Outcome, "%s", r)
				passed += r.Virtual
			})
		}
		reportSpeed(b, passed)
	})
}

func hangBare(l *lab) {
	c := l.cluster("alpha", 3)
	cli := c.client()
	unwatch := l.inBackground(func(ctx context.Context) {
		for range cli.Watch(clientv3.WithRequireLeader(ctx), "k", clientv3.WithProgressNotify()) {
			// Discard the responses until the watch ends.
		}
	})
	unwrite := l.inBackground(func(ctx context.Context) {
		attempt, done := context.WithTimeout(ctx, 2*time.Second)
		defer done()
		_, _ = cli.Put(attempt, "k", "v") // fails while there is no leader
		sleep(time.Second)
	})
	for range 20 {
		sleep(4 * time.Second)
		heal := c.inject(c.leader(), point.WALSave, point.Hang)
		sleep(6 * time.Second)
		heal()
	}
	unwrite()
	unwatch()
}

func hangAll(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager()
	for range 20 {
		w.Sleep(4 * time.Second)
		hang := w.Inject(fault.HangDisk(alpha.Leader()))
		w.Sleep(6 * time.Second)
		hang.Heal()
	}
}

// BenchmarkThirtyMembers runs ten clusters of three members for a virtual hour, and reports the peak memory use of the process. The time
// includes starting and stopping the clusters.
func BenchmarkThirtyMembers(b *testing.B) {
	var passed time.Duration
	for b.Loop() {
		inTest(b, func(t *testing.T) {
			inLab(t, func(l *lab) {
				for i := range 10 {
					l.cluster(fmt.Sprintf("c%d", i), 3)
				}
				sleep(time.Hour)
				passed += l.elapsed()
			})
		})
	}
	reportSpeed(b, passed)
	b.ReportMetric(peakMemory(b), "peak-MB")
}

// peakMemory returns the peak memory use of the process, in megabytes.
func peakMemory(b *testing.B) float64 {
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		b.Skip("no /proc")
	}
	kilobytes, err := strconv.ParseFloat(string(regexp.MustCompile(`VmHWM:\s+(\d+) kB`).FindSubmatch(status)[1]), 64)
	require.NoError(b, err)
	return kilobytes / 1000
}
