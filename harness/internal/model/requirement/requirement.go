// Package requirement defines the part of a record that stores what the scenario required of the manager. Begin with [Set].
package requirement

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// Set stores what a scenario required of the manager. It is empty in records from older releases.
type Set struct {
	Requirements []Requirement
	// Skips are the reasons for which the run is skipped unless it fails, such as a step that the engine does not support.
	Skips []string
	// SkipUntested means that the run is skipped, and does not pass, if it has tested nothing.
	SkipUntested bool
	// MustHit means that the run is not judged if a step was left out, or if none of its faults has tested the manager.
	MustHit bool
	// IgnoresClose means that the manager need not stop, so neither its Close nor its leftovers are judged.
	IgnoresClose bool
	// IgnoresDroppedFacts means that an entry which the view has dropped does not make the view stale. It is set when a requirement is
	// judged from a prefix of the record, unless the whole record shows a dropped entry. A prefix alone cannot prove a drop, because the
	// harness records the expiry of a lease with a delay.
	IgnoresDroppedFacts bool
	// MessageFaults lists the faults that act on only one kind of request, or on progress responses.
	MessageFaults []MessageFault
	// WrittenKeys lists the single keys that the manager both followed and wrote.
	WrittenKeys []string
	// KeptKeys lists the own keys that the manager has given up, although another run has shown that it keeps them on healthy clusters.
	KeptKeys []string
	// Routines is what the managers sent in a run without faults. Such a run is made only if they seem to have flooded etcd.
	// UnknownRoutine means that it was needed in the lab, which cannot make it.
	Routines       []delivery.Routine
	UnknownRoutine bool
}

// IsZero reports whether r has no requirements and no reason to skip the run.
func (r Set) IsZero() bool { return len(r.Requirements)+len(r.Skips) == 0 && !r.SkipUntested }

// MessageFault is a fault that has an effect only if a message reaches its failpoint.
type MessageFault struct {
	Text  string // the fault's expression
	Point string // the name of the failpoint
}

// Requirement is what a scenario required of a cluster's view during a fault. Package check judges it.
type Requirement struct {
	// Name is the name of its verdict, such as "recovery".
	Name    string
	Cluster string
	Fault   Fault

	// At is when the scenario stopped waiting. Timing and Lengths are the timing and the lengths of the record's lists at that time, so
	// that the record can be rewound to it.
	At      time.Duration
	Timing  bound.Timing
	Lengths []Length
	// Check is the index in the record's Checks of the verdict that the timeline shows for this requirement. It is negative if there is
	// none.
	Check int

	// Deadline is when a recovery is due if the fault does not concern the cluster.
	Deadline time.Duration
	// Since is the time from which the idle timeout, or the recovery from a healed fault, is measured. Repeated means that the same fault
	// has already caused an idle timeout.
	Since    time.Duration
	Repeated bool
}

// Length is the length of one of a record's lists. The lengths are kept in a slice because, in a replay build, using a map would consume
// seeded random numbers.
type Length struct {
	List string
	N    int
}

// Fault is the fault that a requirement is about.
type Fault struct {
	Text string
	// From is when the fault was injected, and Active is when it took effect.
	From, Active time.Duration
	// UserLimit is the user limit for the recovery from this fault, or zero if there is none.
	UserLimit time.Duration
}
