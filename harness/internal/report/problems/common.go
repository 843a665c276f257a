package problems

import (
	"fmt"
	"io"
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// PrintStartsOnceHint prints the [StartsOnceHint], if there is one.
func PrintStartsOnceHint(out io.Writer, results []*harness.Result) {
	if hint := StartsOnceHint(results); hint != "" {
		fmt.Fprintf(out, "\n%s\n", hint)
	}
}

// StartsOnceHint suggests setting Candidate.StartsOnce if the manager almost always leaves something behind after Close. That means a new
// failure of this kind in at least two runs, and in at least 90% of the judged runs. Otherwise it returns "".
func StartsOnceHint(results []*harness.Result) string {
	var judged, left int
	for _, r := range results {
		hasVerdict := r.Outcome == record.Passed || r.Outcome == record.Failed
		if !hasVerdict || len(r.Trials) > 0 { // trials do not check for leaks
			continue
		}

		judged++
		if slices.ContainsFunc(r.Failed(), isNewLeftover) {
			left++
		}
	}

	if left <= 1 || 10*left < 9*judged {
		return ""
	}
	return fmt.Sprintf("%d of %d runs left something behind at Close. If the code is meant to run until its process exits, "+
		"set StartsOnce in its Candidate.", left, judged)
}

func isNewLeftover(v record.Verdict) bool {
	rules := []string{rule.HungClose, rule.GoroutineLeft, rule.ConnectionLeft, rule.WatchLeft, rule.LeaseLeft, rule.KeyLeft}
	return !v.Known && slices.Contains(rules, v.Rule)
}
