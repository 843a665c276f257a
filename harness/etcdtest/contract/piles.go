package contract

import (
	"fmt"
	"time"
)

const (
	// pileSteps is how often the watches or leases of a process must have reached a new and lasting height to pile up.
	pileSteps   = 5
	pileSamples = 5 // in a period
)

// pile follows a number that must not keep growing. Only its minimum in each period counts, since a replacement may overlap.
type pile struct{ samples, minimum, height, steps int }

// add takes the next sample, and reports whether the number piles up beyond what is usual.
func (p *pile) add(n, usual int) bool {
	if p.samples%pileSamples == 0 || n < p.minimum {
		p.minimum = n
	}
	p.samples++
	if p.samples%pileSamples == 0 && p.minimum > p.height {
		p.height = p.minimum
		p.steps++
	}
	return p.steps > pileSteps && p.height > usual // the first step is its start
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

// leaveTimeToPileUp repeats a step often enough for a pile to show. One that has begun to grow gets more time.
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
