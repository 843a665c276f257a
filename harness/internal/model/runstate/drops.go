package runstate

import "github.com/stormwatch/stormwatch/harness/record"

// WithoutDrops returns a copy of r in which a view is stale only if it lacks an update that it has never shown. Entries that the view
// showed and later dropped are ignored.
func WithoutDrops(r *record.Record) *record.Record {
	without := *r
	without.Run = new(*r.Run) // copy Run, because the records of all managers share it
	without.Scenario.IgnoresDroppedFacts = true
	return &without
}
