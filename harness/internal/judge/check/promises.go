package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// Promises checks etcd's watch guarantees: the events that the manager's watches received must be ordered, unique, atomic and complete. It
// tests etcd and the harness, and not the manager. Package wire detects the violations. If a guarantee was violated and no fault did that
// on purpose, the run is not judged, because the manager cannot be blamed for wrong data from etcd.
type Promises struct{}

// Name is "watch promises".
func (Promises) Name() string { return rule.Promises }

// judge looks for a violation of the watch guarantees that no fault explains.
func (o Promises) judge(m *manager) []record.Verdict {
	unexplained := slices.DeleteFunc(slices.Clone(m.Broken), func(b delivery.Broken) bool {
		return m.withholdingFault(b.Cluster, b.At) != ""
	})
	switch {
	case len(unexplained) > 0:
		b := unexplained[0]
		evidence := fmt.Sprintf("etcd or a link, not the manager, broke a promise of the watch of %s on "+
			"%s/%s, created at %s: at %s %s; %s",
			format.Value(b.Key), b.Cluster, b.Member, record.Stamp(b.Opened), record.Stamp(b.At), b.Problem, m.Situation(b.Cluster, b.At))
		if n := len(unexplained); n > 1 {
			evidence += fmt.Sprintf("; this is the first of %d violations", n)
		}
		return only(record.Verdict{Check: o.Name(), Outcome: record.NotJudged, Evidence: evidence})
	case len(m.Broken) > 0:
		return only(passed(o, "%s broken by %s, on purpose", format.Plural(len(m.Broken), "promise", "promises"),
			m.withholdingFault(m.Broken[0].Cluster, m.Broken[0].At)))
	case !slices.ContainsFunc(m.Traffic, func(t delivery.Traffic) bool { return t.Watches > 0 }):
		return only(skipped(o, "no watch was seen on the wire"))
	}
	return only(passed(o, "what the watches received was ordered, unique, atomic and complete"))
}

// withholdingFault returns the text of a fault that may explain a missing watch event that was detected at the given time, or "" if there
// is none. A missing event may be detected long afterwards, by comparison with a later watch of the same key. So any earlier fault that
// withheld events in the cluster counts, even if it has ended.
func (m *manager) withholdingFault(cluster string, at time.Duration) string {
	withholds := func(f record.Fault) bool { return f.From <= at && f.Scope.Does(record.Withheld) }
	// Return early in the common case, because this function is called for every view, and FaultsOn allocates.
	if !slices.ContainsFunc(m.Faults, withholds) {
		return ""
	}

	for _, f := range m.FaultsOn(cluster) {
		if withholds(f) {
			return f.Text
		}
	}
	return ""
}
