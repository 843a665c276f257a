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
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// leakyCallers describes a race of three callers that open watches and never close them, as a library without a Close method does.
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

// BenchmarkLeak measures whether leaked watches slow Explore down, by comparing the processor time of the first and the last 50 of 200
// runs. Run each case in a separate process, because the leaks add up. The runs reserved 0.36 to 0.44 GB, and in the worst case a run
// slowed from 41 to 104 ms (etcd 3.7.4, two shared cores):
//
//	go test ./harness/etcdtest -run '^$' -benchtime 1x -bench Leak
func BenchmarkLeak(b *testing.B) {
	const runs, sample = 200, 50
	for _, callers := range []leakyCallers{
		{name: "one watch per caller on a shared client", watches: 1},
		{name: "one watch per caller and a shared mutex", watches: 1, mutex: true},
		{name: "one watch per caller on separate clients", watches: 1, ownClients: true},
		{name: "two watches per caller on separate clients", watches: 2, ownClients: true},
	} {
		b.Run(callers.name, func(b *testing.B) {
			var starts []time.Duration
			for b.Loop() {
				require.True(b, passes(func(t *testing.T) {
					etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
						starts = append(starts, goroutine.CPUTime())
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

// BenchmarkChaos reports the average processor time of one run of Chaos that tests a correct cache.
func BenchmarkChaos(b *testing.B) {
	runs := 0
	before := goroutine.CPUTime()
	for b.Loop() {
		require.True(b, passes(func(t *testing.T) {
			etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				runs++
				cacheBody(flawless)(t, etcd)
			})
		}))
	}
	b.ReportMetric((goroutine.CPUTime()-before).Seconds()*1000/float64(runs), "ms/run")
}
