// Package scenario has the part of a record that says what the scenario asked of the manager.
package scenario

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/bound"
)

// Record is what a scenario asked. It is empty in older records.
type Record struct {
	Requirements []Requirement
	// Skips are the reasons for which the run is skipped unless it fails, such as a step that the engine does not support.
	Skips []string
	// SkipUntested means that the run is skipped, and does not pass, if it has tested nothing.
	SkipUntested bool
	// IgnoresClose means that the manager need not stop, so neither its Close nor its leftovers are judged.
	IgnoresClose bool
	// IgnoresDroppedFacts is set in the part of a record that a requirement is judged by, unless the whole shows that a fact was dropped.
	// A part cannot show that, since the ledger learns late that a lease has expired.
	IgnoresDroppedFacts bool
	// Hits is nil unless the manager is a Kubernetes controller.
	Hits *Hits
}

// IsZero reports whether nothing is on record.
func (r Record) IsZero() bool { return len(r.Requirements)+len(r.Skips) == 0 && !r.SkipUntested }

// Requirement is what a scenario required of a cluster's view during a fault. Package requirement judges it.
type Requirement struct {
	// Name is the name of its verdict, such as "recovery".
	Name    string
	Cluster string
	Fault   Fault

	// At is when the wait ended. Timing was in force then, and Lengths has the length of each list of the record.
	At      time.Duration
	Timing  bound.Timing
	Lengths []Length
	// Check is the index of the verdict that the timeline shows, among the record's Checks. It is negative if there is none.
	Check int

	// Deadline is when a recovery is due if the fault does not concern the cluster.
	Deadline time.Duration
	// Since is the instant from which an idle timeout counts. Repeated means that the fault has already caused one.
	Since    time.Duration
	Repeated bool
}

// Length is the length of one of a record's lists. A map of them would draw from the seeded randomness of a replay build.
type Length struct {
	List string
	N    int
}

// Fault is the fault that a requirement is about.
type Fault struct {
	Text string
	// From is when it was injected, and Active when it took effect.
	From, Active time.Duration
	// Promised is the user's limit for a recovery from it; zero if there is none.
	Promised time.Duration
}
