package contract

import (
	"fmt"
	"time"
)

const (
	// pileSteps is how often the number of a process's watches or leases must rise to a new, lasting maximum to count as a leak.
	pileSteps   = 5
	pileSamples = 5 // samples in each pilePeriod
)

// pile detects that a count, such as that of open watches, keeps growing. It uses only the minimum of each period, because a new watch or
// lease may briefly overlap the one that it replaces.
type pile struct{ samples, minimum, height, steps int }

// add records the next sample n. It reports whether the count has grown pileSteps times, and is above the usual value from the run without
// faults.
func (p *pile) add(n, usual int) bool {
	if p.samples%pileSamples == 0 || n < p.minimum {
		p.minimum = n
	}
	p.samples++
	if p.samples%pileSamples == 0 && p.minimum > p.height {
		p.height = p.minimum
		p.steps++
	}
	// The first step is the rise from zero when the component starts, so it does not count.
	return p.steps > pileSteps && p.height > usual
}

func (r *run) pilePeriod() time.Duration { return max(r.TTL, 10*time.Second) }

// holdings returns how many watches a client has open, with an example, and how many leases it renews.
func (r *run) holdings(number int) (watches, leases int, example fmt.Stringer) {
	watches, example = r.observer.CountWatches(number, r.watchPerKey)
	return watches, r.observer.CountRenewed(number, 2*r.pilePeriod()), example
}

// checkPiles checks that the open watches and renewed leases of a running component do not pile up.
func (r *run) checkPiles() {
	for _, i := range r.allInstances() {
		running := i.current.Load()
		if running == nil {
			continue
		}

		watches, leases, example := r.holdings(i.number)
		if running.watches.add(watches, r.profile.Watches) {
			r.violate(noLeaks, failure(checkPiles, "the watches of client %d pile up: %d are open, such as %s", i.number, watches, example))
		}
		if running.leases.add(leases, r.profile.Leases) {
			r.violate(noLeaks, failure(checkPiles, "the leases of client %d pile up: it renews %d", i.number, leases))
		}
		if max(running.watches.steps, running.leases.steps) > 1 {
			r.grown.Store(true)
		}
	}
}

// leaveTimeToPileUp calls step repeatedly, over enough time for checkPiles to detect a leak. If the watches or leases have begun to grow,
// it then waits several times as long again, to catch a slow leak.
func (r *run) leaveTimeToPileUp(step func()) {
	began := time.Now()
	for range pileSteps + 1 {
		time.Sleep(max(time.Minute, 3*r.pilePeriod()))
		step()
	}
	if r.grown.Load() {
		r.require(nil)
		time.Sleep(pileSteps * time.Since(began))
	}
}
