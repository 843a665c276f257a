package recorder

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
)

// StartTrial records that the run is a trial, a short run in which a single request goes wrong, or one of the fault-free runs that precede
// the trials.
func (r *Recorder) StartTrial(t trial.Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.run.Trial = &t
}

// UpdateTrial calls change to modify [record.Run.Trial]. It does nothing if the run is not a trial, or if the record is finished. Earlier
// copies of the record are not affected.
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
