package check

import (
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Isolation requires that a fault in one cluster does not affect the manager's view of another. While only other clusters have a fault, a
// view must not exceed its staleness limit; see [record.Record.Allowed].
type Isolation struct{}

// Name is "isolation".
func (Isolation) Name() string { return rule.Isolation }

// judge compares the staleness of each view with its limit, at the times when only other clusters had a fault.
func (o Isolation) judge(m *manager) []record.Verdict {
	if len(m.Kinds) == 0 {
		return only(skipped(o, "the manager shows nothing"))
	}
	_, f := judgeStaleness(m)
	switch {
	case f.violations > 0:
		v := f.staleVerdict(o, m)
		v.Evidence = "while only other clusters had a fault, " + v.Evidence
		return only(v)
	case !f.checked:
		return only(skipped(o, "no cluster had a fault while another was healthy"))
	}
	return only(passed(o, "%s", f.margin()))
}
