package draw

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/schedule"
)

const (
	// stretchMargin is by how much a stretched fault outlasts the limit.
	stretchMargin = 10 * time.Second
	// maxStretched is how many faults of a schedule are stretched, and maxStretch by how much in all.
	maxStretched = 3
	maxStretch   = 30 * time.Minute
)

// stretch makes the longest sort of faults outlast a slow manager's limit. It draws nothing, and all steps keep their order.
func (d *drawer) stretch() {
	long := d.space.timing().LeaseTTL
	needed := (d.space.Limit + stretchMargin).Round(time.Second)
	if needed <= long {
		return
	}

	left := min(maxStretched, int(maxStretch/needed))
	for _, step := range d.s.Steps {
		_, isFault := step.Action.(schedule.Inject)
		end := step.At + step.For
		missing := needed - (end - d.lastChangeBefore(end)) // each change starts the limit again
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

// insertTime postpones every start and end of a step from an instant on.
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
