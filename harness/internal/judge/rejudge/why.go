package main

import (
	"fmt"
	"io"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge"
	"github.com/stormwatch/stormwatch/harness/record"
)

// rejudge judges a saved run with the current code. tried maps the index of a failed verdict to the diagnoses that did not match it.
func rejudge(r *harness.Result) (verdicts []record.Verdict, tried map[int][]string) {
	j := judge.Record(r.Record)
	return j.Verdicts, j.Tried
}

// printWhy prints each failure of a run with its diagnosis. For each diagnosis that was tried before, it prints the condition that was not
// met.
func printWhy(out io.Writer, r *harness.Result) {
	verdicts, tried := rejudge(r)
	for i, v := range verdicts {
		if v.Outcome != record.Failed {
			continue
		}

		fmt.Fprintf(out, "%s failed at %s, by the rule %q\n", v.Check, record.Stamp(v.At), v.Rule)
		for _, line := range tried[i] {
			fmt.Fprintf(out, "  %s\n", line)
		}
		if v.Diagnosis == "" {
			fmt.Fprintln(out, "  no diagnosis fits")
		} else {
			fmt.Fprintf(out, "  %s fits\n", v.Diagnosis)
		}
	}
}

// diagnoses maps each diagnosed failure, in the form "check as diagnosis", to the first line of its symptom.
func diagnoses(verdicts []record.Verdict) map[string]string {
	all := map[string]string{}
	for _, v := range verdicts {
		if v.Diagnosis != "" {
			all[v.Check+" as "+v.Diagnosis] = firstLine(v.Symptom)
		}
	}
	return all
}
