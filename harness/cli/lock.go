package cli

import (
	"fmt"
	"io"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// printLock names a program's lock, or says which flags would check it.
func printLock(out io.Writer, results []*harness.Result) {
	if v, ok := verdictByRule(results, rule.LockFound); ok {
		fmt.Fprintln(out, v.Evidence)
	} else if _, ok := verdictByRule(results, rule.LockUnchecked); ok {
		fmt.Fprintln(out, "to test more: the program takes a lock, so add --leads or --works")
	}
}

// verdictByRule returns the first verdict with a rule.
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
