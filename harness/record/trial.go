package record

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/extensions/trials/trial"
)

// StartTrial records that the run is a trial, or one of the healthy runs before it.
func (r *Recorder) StartTrial(t trial.Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.run.Trial = &t
}

// UpdateTrial calls change with [Run.Trial], unless the run is no trial or the record is finished. Copies of the record stay as they are.
func (r *Recorder) UpdateTrial(change func(*trial.Record)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.run.Trial != nil && !r.finished {
		t := *r.run.Trial
		t.Samples = slices.Clip(t.Samples)
		change(&t)
		r.run.Trial = &t
	}
}
