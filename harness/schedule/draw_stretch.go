package schedule

import (
	"time"
)

const (
	// stretchMargin is how much longer than [Space.Limit] an extended fault lasts.
	stretchMargin = 10 * time.Second
	// maxStretched limits how many faults of a schedule are extended, and maxStretch limits the total time that is added.
	maxStretched = 3
	maxStretch   = 30 * time.Minute
)

// stretch extends the faults that last at least a lease TTL, so that they outlast the recovery limit of a slow manager. It uses no random
// numbers, and all steps keep their order.
func (d *drawer) stretch() {
	long := d.space.timing().LeaseTTL
	needed := (d.space.Limit + stretchMargin).Round(time.Second)
	if needed <= long {
		return
	}

	left := min(maxStretched, int(maxStretch/needed))
	for _, step := range d.s.Steps {
		_, isFault := step.Action.(Inject)
		end := step.At + step.For
		// The manager's time to recover starts again whenever any step begins or ends, so count from the last such change.
		missing := needed - (end - d.lastChangeBefore(end))
		isLongFault := isFault && step.For >= long
		if isLongFault && missing > 0 && left > 0 {
			d.insertTime(end, missing)
			left--
		}
	}
}

// lastChangeBefore returns the last start or end of a step before an instant.
func (d *drawer) lastChangeBefore(at time.Duration) (last time.Duration) {
	for _, s := range d.s.Steps {
		for _, change := range []time.Duration{s.At, s.At + s.For} {
			if change < at {
				last = max(last, change)
			}
		}
	}
	return last
}

// insertTime delays by length every start and end of a step that happens at or after the time at.
func (d *drawer) insertTime(at, length time.Duration) {
	for i, s := range d.s.Steps {
		switch {
		case s.At >= at:
			d.s.Steps[i].At += length
		case s.At+s.For >= at:
			d.s.Steps[i].For += length
		}
	}
}
