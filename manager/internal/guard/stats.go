package guard

import (
	"sync"
	"sync/atomic"
)

// Reasons why a reader left its member or failed to attach: the keys of [Counts.Reattaches].
const (
	ReasonBroken      = "broken"       // the stream or the connection broke
	ReasonNotAttached = "not-attached" // the snapshot read or the creation of the watch failed
	ReasonIdle        = "idle"         // the member was silent for the idle timeout
	ReasonStale       = "stale"        // the member stayed behind a probe, or the two readers had different keys
	ReasonCompacted   = "compacted"    // the revision to resume at was compacted
	ReasonRestored    = "restored"     // the cluster was restored from a backup, or replaced
)

// Probe outcomes: the keys of [Counts.Probes].
const (
	ProbeComplete   = "complete"   // every watched member had already reported the revision
	ProbeNewer      = "newer"      // a watched member had yet to report the revision
	ProbePast       = "past"       // the probe returned a revision older than one seen before, or came from another cluster
	ProbeUnanswered = "unanswered" // the probe failed or timed out
)

// Stats counts what happens to watches. The zero value is ready to use; several clients may share one.
type Stats struct {
	// counters has an *atomic.Uint64 for each reason and outcome, whose names are distinct.
	counters sync.Map
}

// Counts are the counts of [Stats]. Every reason and every outcome is a key, even if its count is zero.
type Counts struct {
	// Reattaches is how often a reader left its member or failed to attach, by reason.
	Reattaches map[string]uint64
	// Probes is how many probes ended, by outcome.
	Probes map[string]uint64
}

// Counts returns a copy of the counts. It does not block.
func (s *Stats) Counts() Counts {
	return Counts{
		Reattaches: s.read(ReasonBroken, ReasonNotAttached, ReasonIdle, ReasonStale, ReasonCompacted, ReasonRestored),
		Probes:     s.read(ProbeComplete, ProbeNewer, ProbePast, ProbeUnanswered),
	}
}

func (s *Stats) read(names ...string) map[string]uint64 {
	counts := make(map[string]uint64)
	for _, name := range names {
		counts[name] = s.counter(name).Load()
	}
	return counts
}

func (s *Stats) counter(name string) *atomic.Uint64 {
	counter, _ := s.counters.LoadOrStore(name, new(atomic.Uint64))
	return counter.(*atomic.Uint64)
}
