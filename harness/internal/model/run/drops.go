package run

import "github.com/stormwatch/stormwatch/harness/record"

// WithoutDrops returns a record in which a view is stale only for the updates that it has never shown, and not for facts that it dropped.
func WithoutDrops(r *record.Record) *record.Record {
	without := *r
	without.Run = new(*r.Run) // all managers share it
	without.Scenario.IgnoresDroppedFacts = true
	return &without
}
