package virtual_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/scenarios"
)

// BenchmarkKeys runs the reference client for 30 seconds without faults, with extra keys that never change.
// With 0, 1,000 and 10,000 keys, a run took 0.14, 0.32 and 2.7 s of processor time, checks included (etcd 3.7.4, two busy cores):
//
//	go test ./harness/virtual -run '^$' -bench Keys
func BenchmarkKeys(b *testing.B) {
	calm := harness.Scenario{
		Name:     "calm",
		Clusters: []harness.Spec{{Name: "alpha", Members: 3}},
		Body: func(w *harness.World) {
			w.StartManager()
			w.Sleep(30 * time.Second)
		},
	}

	for _, extra := range []int{0, 1000, 10000} {
		b.Run(fmt.Sprintf("extra=%d", extra), func(b *testing.B) {
			client := scenarios.ManyKeys()
			client.Workloads = []*harness.Workload{paddedWorkload(extra)}
			benchmarkScenario(b, calm, client)
		})
	}
}

// BenchmarkLength runs the reference client while the leader's disk hangs three times a minute.
// Runs of 10 and 40 minutes took 5.1 and 21 s of processor time, checks included (etcd 3.7.4, two busy cores):
//
//	go test ./harness/virtual -run '^$' -bench Length
func BenchmarkLength(b *testing.B) {
	for _, minutes := range []int{10, 40} {
		hangs := harness.Scenario{
			Name:     "hangs",
			Clusters: []harness.Spec{{Name: "alpha", Members: 3}, {Name: "beta", Members: 1}},
			Body: func(w *harness.World) {
				w.StartManager()
				for range 3 * minutes {
					hang := w.Inject(fault.HangDisk(w.Cluster("alpha").Leader()))
					w.Sleep(6 * time.Second)
					hang.Heal()
					w.Sleep(14 * time.Second)
				}
			},
		}

		b.Run(fmt.Sprintf("minutes=%d", minutes), func(b *testing.B) { benchmarkScenario(b, hangs, scenarios.Reference()) })
	}
}

// benchmarkScenario measures whole runs, checks included.
func benchmarkScenario(b *testing.B, s harness.Scenario, client harness.Candidate) {
	timing := bound.Production()
	timing.Stay = 0

	var passed time.Duration
	for b.Loop() {
		inTest(b, func(t *testing.T) {
			r := harness.Execute(t.Context(), virtual.New(t, 1), s, client, harness.Options{Seed: 1, Timing: &timing})
			require.Equal(t, record.Passed, r.Outcome, "%s", r)
			passed += r.Virtual
		})
	}
	reportSpeed(b, passed)
}

// paddedWorkload returns the services workload with extra instances that stay registered.
func paddedWorkload(extra int) *harness.Workload {
	const batch = 100 // etcd allows 128 operations in a transaction
	padding := harness.Program{Name: "padding", Run: func(ctx context.Context, l *harness.Ledger) error {
		for from := 0; from < extra; from += batch {
			if err := registerInstances(ctx, l, from, min(from+batch, extra)); err != nil {
				return err
			}
		}

		<-ctx.Done()
		return ctx.Err()
	}}

	w := services.Workload()
	programs := w.Programs
	w.Programs = func() []harness.Program { return append(programs(), padding) }
	return w
}

// registerInstances writes the instances with the numbers in [from, to) in one transaction.
func registerInstances(ctx context.Context, l *harness.Ledger, from, to int) error {
	var changes []harness.Change
	var ops []clientv3.Op
	for number := from; number < to; number++ {
		instance := harness.Subject{Kind: services.Instance, Name: fmt.Sprintf("padding/%d", number)}
		changes = append(changes, harness.Change{Subject: instance, Value: "up"})
		ops = append(ops, clientv3.OpPut("/services/"+instance.Name, "up"))
	}
	return l.WriteTogether(ctx, changes, ops...)
}
