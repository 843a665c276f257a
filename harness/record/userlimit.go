package record

import "slices"

// HasUserLimit reports whether the user has set a limit for all faults, or for one of the faults of this run.
func (r *Run) HasUserLimit() bool {
	return r.Timing.Within > 0 || slices.ContainsFunc(r.Faults, func(f Fault) bool { return f.Replaced != nil })
}

// WithoutUserLimit returns the same history, but with the bounds that would apply if the user had set no limit. Recovery times are
// measured on that record, so that a limit cannot change them. If the run has no user limit, the result is r itself.
func (r *Record) WithoutUserLimit() *Record {
	if !r.HasUserLimit() {
		return r
	}

	run := *r.Run
	run.Timing.Within = 0
	run.Faults = slices.Clone(run.Faults)
	for i, f := range run.Faults {
		if f.Replaced != nil {
			run.Faults[i].Bound = *f.Replaced
			run.Faults[i].Replaced = nil
		}
	}

	unlimited := *r
	unlimited.Run = &run
	unlimited.Others = nil
	for _, other := range r.Others {
		unlimited.Others = append(unlimited.Others, other.WithoutUserLimit())
	}
	return &unlimited
}
