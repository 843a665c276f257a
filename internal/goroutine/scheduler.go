package goroutine

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// crowd is the number of goroutines at which a stack dump costs about as much as a short test on etcd.
const crowd = 400

// Crowded reports whether there are so many goroutines that a stack dump is expensive. Goroutines that earlier bubbles have leaked never
// end, and count too.
func Crowded() bool { return runtime.NumGoroutine() > crowd }

// OthersAreRunnable reports whether a goroutine of the process waits for a processor. It needs no dump.
func OthersAreRunnable() bool { return countExceeds("/sched/goroutines/runnable:goroutines", 0) }

func othersAreInSystemCalls() bool {
	return countExceeds("/sched/goroutines/not-in-go:goroutines", signalReceivers.Load())
}

// countExceeds reports whether a metric from runtime/metrics is above limit. It also returns true if this Go version lacks the metric.
func countExceeds(metric string, limit uint64) bool {
	samples := []metrics.Sample{{Name: metric}}
	metrics.Read(samples)
	count := samples[0].Value
	return count.Kind() != metrics.KindUint64 || count.Uint64() > limit
}

// othersAreBlocked reports whether no other goroutine is runnable or in a system call, in a process with one processor. It checks several
// times, since the runtime's metrics miss a goroutine that is just leaving a system call.
func othersAreBlocked() bool {
	// Turning off the garbage collector waits for a running collection, which may be blocking a goroutine.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))

	for range 5 {
		Yield()
		if othersAreInSystemCalls() || OthersAreRunnable() {
			return false
		}
	}
	return true
}

// Yield lets the runnable goroutines run, and also the goroutines that they wake. A single runtime.Gosched may return too early for that.
func Yield() {
	for range 10 {
		runtime.Gosched()
	}
}
