package contract

import (
	"fmt"
	"time"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
)

// noFlood fails if a request has flooded etcd.
func (r *run) noFlood() error {
	if flood := r.observer.Flood(); flood != "" && !r.mayRepeat.Load() {
		return failure(checkFlood, "it repeats %s %d times without a pause", flood, chaos.FloodSize)
	}
	return nil
}

// watchRate calls onFlood after each window with too many requests. It finds a loop that changes etcd, which Chaos does not call a flood.
func (r *run) watchRate(onFlood func(error)) {
	const window, most = 10 * time.Second, 2000
	before := 0
	r.every(window-time.Nanosecond, func() {
		sent := r.etcd.Requests() - before
		before += sent

		limit := most
		if r.promise != noFlood { // other scripts start more instances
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

	requireReady := r.assumeLater(w.begin()) // a flood may be why it does not work
	r.disturbUnlessFaulted(w)
	time.Sleep(r.TTL)
	r.etcd.Settle()
	requireReady()
}
