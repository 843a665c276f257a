package etcdtest_test

import (
	"context"
	"math"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/internal/cputime"
)

// leakyCallers are three callers whose watches never end, as in a library without Close.
type leakyCallers struct {
	name       string
	watches    int
	ownClients bool
	mutex      bool
}

func (l leakyCallers) race(t *testing.T, etcd *etcdtest.Cluster) {
	given := etcd.Client()
	var mu sync.Mutex
	caller := func() {
		client := given
		if l.ownClients {
			client = ownClient(etcd)
		}
		for range l.watches {
			go drain(client.Watch(context.Background(), "/counter"))
		}

		require.NoError(t, addBlindly(t.Context(), client))
		if l.mutex {
			mu.Lock()
			defer mu.Unlock()
		}
		require.NoError(t, addBlindly(t.Context(), client))
	}
	etcd.Race(caller, caller, caller)
}

// BenchmarkLeak compares the processor time of the first and the last 50 of 200 runs. Give each case a process of its own.
// With three callers whose watches never end, the runs reserved 0.36 to 0.44 GB, and in the worst case a run slowed from 41 to 104 ms
// (etcd 3.7.4, two shared cores):
//
//	go test ./harness/etcdtest -run '^$' -benchtime 1x -bench Leak
func BenchmarkLeak(b *testing.B) {
	const runs, sample = 200, 50
	for _, callers := range []leakyCallers{
		{name: "given", watches: 1},
		{name: "mutex", watches: 1, mutex: true},
		{name: "own", watches: 1, ownClients: true},
		{name: "twice", watches: 2, ownClients: true},
	} {
		b.Run(callers.name, func(b *testing.B) {
			var starts []time.Duration
			for b.Loop() {
				require.True(b, passes(func(t *testing.T) {
					etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
						starts = append(starts, cputime.Used())
						callers.race(t, etcd)
					}, etcdtest.Options{NoFaults: true, Deviations: math.MaxInt, Runs: runs + 1})
				}))
			}

			var memory runtime.MemStats
			runtime.ReadMemStats(&memory)
			b.ReportMetric((starts[sample]-starts[0]).Seconds()*1000/sample, "first-ms/run")
			b.ReportMetric((starts[runs]-starts[runs-sample]).Seconds()*1000/sample, "last-ms/run")
			b.ReportMetric(float64(memory.Sys)/1e6, "peak-MB")
		})
	}
}

// BenchmarkStart starts one member in real time, writes a key, and stops the member.
func BenchmarkStart(b *testing.B) {
	for b.Loop() {
		require.True(b, passes(func(t *testing.T) { etcdtest.Start(t, etcdtest.Options{Members: 1}).Put("/key", "") }))
	}
}

// BenchmarkChaos reports the processor time of a run with a cache.
func BenchmarkChaos(b *testing.B) {
	runs := 0
	before := cputime.Used()
	for b.Loop() {
		require.True(b, passes(func(t *testing.T) {
			etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				runs++
				cacheBody(flawless)(t, etcd)
			})
		}))
	}
	b.ReportMetric((cputime.Used()-before).Seconds()*1000/float64(runs), "ms/run")
}
