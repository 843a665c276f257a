package check

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// judgeObjectWatches judges whether a Kubernetes controller replaced its dead watches on the API server. ok is false if it has no verdict,
// in which case the caller judges the view as usual.
func (o Freshness) judgeObjectWatches(m *manager) (v record.Verdict, ok bool) {
	if len(m.Kubernetes.ObjectWatches) == 0 {
		return v, false
	}

	switch dead := m.deadWatches(); {
	case len(dead) > 0:
		v = worstVerdict(o, m, dead)
	case len(m.Kinds) == 0 && slices.ContainsFunc(m.Faults, m.isStrandedBy):
		v = passed(o, "%s kept no dead watch while it led", m.Who())
	default:
		return v, false
	}
	v.Manager = m.Manager
	return v, true
}

// isStrandedBy reports whether a fault has silenced the replica's connections to its API server.
func (m *manager) isStrandedBy(f record.Fault) bool {
	return f.Scope.Strands && f.Scope.Manager == m.Manager
}

// deadWatches returns a violation for each watch whose connection to the API server went silent, and that the leading replica did not
// replace in time.
func (m *manager) deadWatches() (wrong []violation) {
	resource := func(w audit.ObjectWatch) string { name, _, _ := strings.Cut(w.Key, " "); return name }
	for _, f := range m.Faults {
		due := f.From + f.Bound.Recovery
		leads := func(o record.Ownership) bool { return o.From <= f.From && due < m.OwnedUntil(o) }
		if !m.isStrandedBy(f) || !f.IsActive(due) || !slices.ContainsFunc(m.Owned, leads) {
			continue
		}
		for _, w := range m.Kubernetes.ObjectWatches {
			replaces := func(next audit.ObjectWatch) bool {
				return resource(next) == resource(w) && f.From < next.Opened && next.Opened <= due
			}
			if w.Opened <= f.From && f.From < m.Ended(w.Closed) && !slices.ContainsFunc(m.Kubernetes.ObjectWatches, replaces) {
				wrong = append(wrong, violation{
					finding: rule.DeadWatch, cluster: w.Cluster, at: due, excess: due - f.From,
					text: fmt.Sprintf(
						"replica %d still led %s after the connection of its watch of %s had died, and had not opened a new watch",
						m.Manager, brief(f.Bound.Recovery), w.Key),
				})
			}
		}
	}
	return wrong
}

// A replica may open the same watch at most maxWatches times within watchWindow. That is generous, since client-go pauses for at least 0.8
// s between two attempts.
const (
	maxWatches  = 50
	watchWindow = 10 * time.Second
)

// watchRate judges how often a replica opened the same watch on its API server.
func (o Gentleness) watchRate(m *manager) record.Verdict {
	var most []audit.ObjectWatch
	recent := map[string][]audit.ObjectWatch{}
	for _, w := range m.Kubernetes.ObjectWatches {
		same := append(recent[w.Key], w)
		for w.Opened-same[0].Opened > watchWindow {
			same = same[1:]
		}
		if recent[w.Key] = same; len(same) > len(most) {
			most = same
		}
	}
	first := most[0]
	text := fmt.Sprintf("replica %d opened %s of %s within %v, %d allowed", m.Manager, format.Plural(len(most), "watch", "watches"),
		first.Key, watchWindow, maxWatches)
	v := passed(o, "%s", text)
	if len(most) > maxWatches {
		v = worstVerdict(o, m, []violation{{rule: rule.TooManyObjectWatches, cluster: first.Cluster, at: first.Opened, text: text}})
	}
	v.Manager = m.Manager
	return v
}
