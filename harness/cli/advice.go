package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/config"
	"github.com/stormwatch/stormwatch/harness/internal/client/program"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// printLock prints which lock a program was seen to take, if a run has found one.
func printLock(out io.Writer, results []*harness.Result) {
	if v, ok := verdictByRule(results, rule.LockFound); ok {
		fmt.Fprintln(out, v.Evidence)
	}
}

// printUnchecked prints a "not tested" line for each check that the runs did not exercise. It then suggests flags that would test more of
// the program p, which may be nil.
func printUnchecked(out io.Writer, p *config.Program, results []*harness.Result) {
	// Lines are deduplicated by check and not by text, because the names of keys may differ from run to run.
	printed := map[string]bool{}
	for _, r := range results {
		for _, v := range r.Verdicts {
			kind := v.Check
			line := v.Evidence
			switch {
			case v.Evidence == program.BypassMessage:
				kind = program.BypassMessage
			case v.Finding == rule.LeftOut:
				kind = v.Evidence
			// A verdict that names a cluster applies only to this scenario, so its line names the scenario.
			case v.Cluster != "":
				kind = r.Scenario + " " + v.Cluster + " " + v.Check
				line = "in " + r.Scenario + ", " + line
			}
			if v.Rule == rule.Untested && !printed[kind] {
				printed[kind] = true
				fmt.Fprintln(out, "not tested:", line)
			}
		}
	}
	var advice []string
	if p != nil && p.Ask != "" && p.Probe == "" {
		advice = append(advice, "reads on demand, so add --probe to check that it answers")
	}
	if _, ok := verdictByRule(results, rule.LockUnchecked); ok {
		advice = append(advice, "takes a lock, so add --leads or --works")
	}
	if len(advice) > 0 {
		fmt.Fprintln(out, "to test more: the program "+strings.Join(advice, "; it "))
	}
}

// verdictByRule returns the first verdict in results whose Rule is name.
func verdictByRule(results []*harness.Result, name string) (record.Verdict, bool) {
	for _, r := range results {
		for _, v := range r.Verdicts {
			if v.Rule == name {
				return v, true
			}
		}
	}
	return record.Verdict{}, false
}
