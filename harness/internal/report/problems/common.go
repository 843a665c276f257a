package problems

import (
	"fmt"
	"io"
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// PrintCommon prints a line for each new problem that almost every scenario has, such as one that needs no fault. The line says how many
// scenarios have no other problem. It also prints the [StartsOnceHint], if there is one.
func PrintCommon(out io.Writer, results []*harness.Result) {
	judged, all := judgedRuns(results), Of(results)
	for _, p := range all {
		hasIt := func(r *harness.Result) bool { return slices.Contains(p.Runs, r) }
		hasOnlyIt := func(r *harness.Result) bool {
			return hasIt(r) && !slices.ContainsFunc(all, func(other *Problem) bool { return other != p && slices.Contains(other.Runs, r) })
		}
		if with := numScenarios(judged, hasIt); with > 2 && isAlmostAll(with, numScenarios(judged, isJudged)) {
			fmt.Fprintf(out, "\n%s shows in %d scenarios. %d of them have no other problem.\n",
				rank.FullName(p.Verdict), with, numScenarios(judged, hasOnlyIt))
		}
	}
	if hint := StartsOnceHint(results); hint != "" {
		fmt.Fprintf(out, "\n%s\n", hint)
	}
}

// StartsOnceHint suggests setting Candidate.StartsOnce if the manager almost always leaves something behind after Close. That means a new
// failure of this kind in at least two runs, and in at least 90% of the judged runs. Otherwise it returns "".
func StartsOnceHint(results []*harness.Result) string {
	judged := judgedRuns(results)
	left := slices.DeleteFunc(slices.Clone(judged), func(r *harness.Result) bool { return !slices.ContainsFunc(r.Failed(), isNewLeftover) })
	if len(left) <= 1 || !isAlmostAll(len(left), len(judged)) {
		return ""
	}
	return fmt.Sprintf("%d of %d runs left something behind at Close. If the code is meant to run until its process exits, "+
		"set StartsOnce in its Candidate.", len(left), len(judged))
}

func isAlmostAll(some, all int) bool { return 10*some >= 9*all }

// isJudged reports whether all checks have judged a run. Trials do not check for leaks.
func isJudged(r *harness.Result) bool {
	return (r.Outcome == record.Passed || r.Outcome == record.Failed) && len(r.Trials) == 0
}

func judgedRuns(results []*harness.Result) []*harness.Result {
	return slices.DeleteFunc(slices.Clone(results), func(r *harness.Result) bool { return !isJudged(r) })
}

// numScenarios counts the scenarios all of whose runs match.
func numScenarios(runs []*harness.Result, matches func(*harness.Result) bool) (n int) {
	allMatch := map[string]bool{}
	for _, r := range runs {
		before, isSeen := allMatch[r.Scenario]
		allMatch[r.Scenario] = (before || !isSeen) && matches(r)
	}
	for _, all := range allMatch {
		if all {
			n++
		}
	}
	return n
}

func isNewLeftover(v record.Verdict) bool {
	rules := []string{rule.HungClose, rule.GoroutineLeft, rule.ConnectionLeft, rule.WatchLeft, rule.LeaseLeft, rule.KeyLeft}
	return !v.Known && slices.Contains(rules, v.Rule)
}
