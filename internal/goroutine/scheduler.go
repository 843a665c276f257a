package goroutine

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// crowd is the number of goroutines from which a dump costs about as much as a short test on etcd.
const crowd = 400

// Crowded reports whether dumps are expensive. They include the goroutines that earlier bubbles have left behind, which never end.
func Crowded() bool { return runtime.NumGoroutine() > crowd }

// OthersAreRunnable reports whether a goroutine of the process waits for a processor. It needs no dump.
func OthersAreRunnable() bool { return countExceeds("/sched/goroutines/runnable:goroutines", 0) }

func othersAreInSystemCalls() bool {
	return countExceeds("/sched/goroutines/not-in-go:goroutines", signalReceivers.Load())
}

// countExceeds reports whether a count of the runtime is above a limit, or unknown.
func countExceeds(metric string, limit uint64) bool {
	samples := []metrics.Sample{{Name: metric}}
	metrics.Read(samples)
	count := samples[0].Value
	return count.Kind() != metrics.KindUint64 || count.Uint64() > limit
}

// othersAreBlocked reports whether nothing else continues by itself in a process with one processor. It looks several times, since the
// counts miss a goroutine at the instant when it leaves a system call.
func othersAreBlocked() bool {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // finishes a collection, for which a goroutine may wait

	for range 5 {
		Yield()
		if othersAreInSystemCalls() || OthersAreRunnable() {
			return false
		}
	}
	return true
}

// Yield lets the goroutines that can run do so, and those that they wake. One runtime.Gosched may return before them.
func Yield() {
	for range 10 {
		runtime.Gosched()
	}
}
