package oracle

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// Freshness requires that a view is never staler than allowed at that instant, see [record.Record.Allowed]. [Isolation] judges a view that
// becomes too stale while other clusters have a fault and its own has none.
type Freshness struct{}

// Name is "freshness".
func (Freshness) Name() string { return "freshness" }

// judge compares the staleness in every tenure with what is allowed.
func (o Freshness) judge(m *manager) record.Verdict {
	if wrong := m.deadWatches(); len(wrong) > 0 {
		v := worstVerdict(o, m, wrong)
		v.Manager = m.Manager
		return v
	}
	if len(m.Kinds) == 0 && len(m.ObjectWatches) > 0 && slices.ContainsFunc(m.Faults, m.isStrandedBy) {
		v := passed(o, "%s kept no dead watch while it led", m.Who())
		v.Manager = m.Manager
		return v
	}
	if len(m.Kinds) == 0 {
		return skipped(o, "the manager shows nothing")
	}
	if m.Viewless && !m.followsFrom(0) || m.stoppedFollowing() {
		return skipped(o, noUpdates)
	}
	f := judgeStaleness(m, false)
	broken := slices.IndexFunc(m.Recoveries(), func(r record.Recovered) bool { return r.Bound == record.Promised && r.Took < 0 })
	switch {
	case f.violations > 0:
		return f.staleVerdict(o, m)
	case broken >= 0:
		r := m.Recoveries()[broken]
		return failed(o, "promised recovery", r.Cluster, r.At+r.Allowed,
			"the view of %s was not fresh again %s after %s, despite the manager's promise",
			r.Cluster, brief(r.Allowed), m.describeChange(r.Cluster, r.At))
	case !f.checked:
		return skipped(o, "the manager never had a cluster except while starting or recovering")
	}
	return passed(o, "%s%s", f.margin(), excusedStaleness(m))
}

// excusedStaleness describes the oldest excused view and why it was excused, if it was older than any single fault explains.
func excusedStaleness(m *manager) string {
	oldest, text := m.Bounds().Failover(), ""
	for _, t := range m.tenures {
		for _, p := range t.points {
			if l, ok := t.limitAt(p.At); ok && l.Any && !l.Start && p.Staleness > oldest {
				oldest, text = p.Staleness,
					fmt.Sprintf("; a view of %s was %s old, which was excused (%s)", t.cluster, brief(p.Staleness), l.Why)
			}
		}
	}
	return text
}

// describeChange names the fault that began or ended at an instant.
func (m *manager) describeChange(cluster string, at time.Duration) string {
	for _, f := range m.FaultsOn(cluster) {
		switch at {
		case f.From:
			return f.Text + " had begun"
		case f.To:
			return f.Text + " had ended"
		}
	}
	return "a change"
}
