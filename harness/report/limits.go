package report

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/model/clause"
)

// Limits returns a line for each limit that applies to a client, which says whether the limit held in that client's results. For example:
//
//	failover within 5s: held in 14 runs, worst 4.7s (member-frozen)
func Limits(results []*harness.Result) []string {
	var summary clause.Summary
	for _, r := range results {
		summary.Add(r.Scenario, r.Limits)
	}
	return summary.Lines()
}
