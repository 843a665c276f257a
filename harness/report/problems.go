package report

import (
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/problems"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Problems returns the list of problems that the command run prints for the results of one client; empty if none has failed.
func Problems(results []*harness.Result) string {
	found := rank.Problems(results, func(r *harness.Result) []record.Verdict {
		if r.Outcome != record.Failed {
			return nil
		}
		return r.Failed()
	})

	var text strings.Builder
	problems.Printer{}.Print(&text, found)
	return strings.TrimSpace(text.String())
}
