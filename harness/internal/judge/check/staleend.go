package check

import (
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// staleEnds returns a "not tested" verdict for each view that exceeded the steady-state limit at the end of the run, while a higher limit
// or none applied. No check fails for that, but the run has not shown that the view recovers.
func (m *manager) staleEnds() (verdicts []record.Verdict) {
	if !m.isJudgedBy(Freshness{}) || m.noViewReason() != "" {
		return nil
	}

	end := m.Until(record.Tenure{To: -1})
	for _, t := range m.tenures {
		limit, ok := t.limitAt(end)
		if !ok || t.viewFailed || t.wasNeverHealthy() {
			continue
		}

		points := t.staleness()
		age := points[len(points)-1].Staleness
		excused := limit.Any || age <= limit.Max
		if age <= m.Bounds().SteadyStateLimit() || !excused {
			continue
		}

		verdicts = append(verdicts, m.labelWithManager(record.Verdict{
			Check: runstate.Fresh.String(), Outcome: record.Skipped, Rule: rule.Untested, Cluster: t.cluster, At: end,
			Evidence: fmt.Sprintf("whether the view of %s recovers: it was %s old at the end, which was excused (%s)",
				t.cluster, brief(age), limit.Why),
		}))
	}
	return verdicts
}

// wasNeverHealthy reports whether one fault was active for the whole tenure. Scenarios that test a shutdown during a fault do that on
// purpose, and do not expect a fresh view.
func (t *tenure) wasNeverHealthy() bool {
	return slices.ContainsFunc(t.FaultsOn(t.cluster), func(f record.Fault) bool {
		return f.IsActive(t.span.From) && f.IsActive(t.span.To)
	})
}
