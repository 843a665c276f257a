package contract

import (
	"fmt"
	"time"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
)

// noFlood returns an error if the component has repeated a request chaos.FloodSize times without a pause.
func (r *run) noFlood() error {
	if flood := r.observer.Flood(); flood != "" && !r.mayRepeat.Load() {
		return failure(checkFlood, "it repeats %s %d times without a pause", flood, chaos.FloodSize)
	}
	return nil
}

// watchRate calls onFlood after each ten seconds in which the component has sent too many requests. This finds a loop of successful writes,
// which noFlood misses because it counts only repetitions with no change in etcd between them.
func (r *run) watchRate(onFlood func(error)) {
	const window, most = 10 * time.Second, 2000
	before := 0
	r.every(window-time.Nanosecond, func() {
		sent := r.etcd.Requests() - before
		before += sent

		limit := most
		// The tests of other promises start more instances, so there the limit applies per instance.
		if r.promise != noFlood {
			limit *= max(len(r.allInstances()), 1)
		}
		if sent > limit && !r.mayRepeat.Load() {
			onFlood(failure(checkFlood, "it sends %d requests in %v", sent, window))
		}
	})
}

// endSurveyAtFlood ends the test if a single instance floods a healthy etcd, which would make every run slow.
func (r *run) endSurveyAtFlood() {
	if r.accepts(noFlood) {
		return
	}

	r.watchRate(func(err error) {
		if len(r.allInstances()) == 1 {
			r.noteProblem(fmt.Errorf("%w without any fault; the test goes on only if no-flood is in Known or Waive", err))
		}
	})
}

func testFlood(r *run, w workload) {
	r.every(10*lookInterval, func() { r.violate(noFlood, r.noFlood()) })

	// A flood may be the reason why the component does not get ready, so look for a flood before reporting that.
	requireReady := r.assumeLater(w.begin())
	r.disturbUnlessFaulted(w)
	time.Sleep(r.TTL)
	r.etcd.Settle()
	requireReady()
}
