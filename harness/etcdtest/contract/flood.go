package contract

import (
	"cmp"
	"time"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
)

// noFlood fails if a request has flooded etcd.
func (r *run) noFlood() error {
	if flood := r.observer.Flood(); flood != "" && !r.mayRepeat {
		return failure(checkFlood, "it repeats %s %d times without a pause", flood, chaos.FloodSize)
	}
	return nil
}

// rateCheck returns a check to call each second. It finds a loop that changes etcd, which Chaos does not call a flood.
func (r *run) rateCheck() check {
	const window, most = 10 * time.Second, 2000
	began := time.Now()
	before := 0
	return func() error {
		if time.Since(began).Round(time.Second) < window {
			return nil
		}

		sent := r.etcd.Requests() - before
		began = time.Now()
		before += sent
		if sent > most {
			return failure(checkFlood, "it sends %d requests in %v", sent, window)
		}
		return nil
	}
}

// endSurveyAtFlood ends the test if a single instance floods a healthy etcd, which would make every run slow.
func (r *run) endSurveyAtFlood() {
	if r.accepts(noFlood) {
		return
	}

	checkRate := r.rateCheck()
	r.every(10*lookInterval, func() {
		if err := checkRate(); err != nil && len(r.allInstances()) == 1 {
			r.noteProblem(err)
		}
	})
}

func testFlood(r *run, w workload) {
	checkRate := r.rateCheck()
	r.every(10*lookInterval, func() { r.violate(noFlood, cmp.Or(r.noFlood(), checkRate())) })

	requireReady := r.assumeLater(w.begin()) // a flood may be why it does not work
	r.disturbUnlessFaulted(w)
	time.Sleep(r.TTL)
	r.etcd.Settle()
	requireReady()
}
