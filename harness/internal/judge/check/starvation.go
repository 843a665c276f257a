package check

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
)

// starvation returns the length of the current outage if no fault explains it, which suggests that the machine is overloaded. No fault
// explains an outage if the cluster still has a quorum, and a member that had been answering the control client is unaffected. Otherwise,
// and always in virtual time, starvation returns zero.
func (t *tenure) starvation() time.Duration {
	if t.Timing.Virtual() || !t.QuorumAfter(t.cluster, nil, nil) {
		return 0
	}

	i := slices.IndexFunc(t.times.Outages, func(s span) bool { return s.To == t.End })
	if i < 0 {
		return 0
	}
	outage := t.times.Outages[i]
	since := max(0, outage.From-disruption.ControlTimeout(t.Timing))

	for _, s := range t.ControlReads {
		wasAnswering := s.Cluster == t.cluster && s.Answered >= since
		if wasAnswering && t.isSpared(s.Member, since) {
			return outage.Length()
		}
	}
	return 0
}

// isSpared reports whether no fault that was active at or after since can have kept the member from answering.
func (t *tenure) isSpared(member string, since time.Duration) bool {
	for _, f := range t.FaultsOn(t.cluster) {
		if t.Ended(f.To) < since || f.Scope.Itself() {
			continue
		}

		hurt := f.Hurt()
		affectsAll := len(hurt) == 0 || f.Scope.Slow > 0 // a slow leader delays the reads of every member
		if affectsAll || slices.Contains(hurt, member) {
			return false
		}
	}
	return true
}
