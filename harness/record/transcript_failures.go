package record

import (
	"cmp"
	"slices"
)

// maxOnsets keeps a failure that recurs every few seconds from filling the transcript and the timeline.
const maxOnsets = 20

// Onsets returns where and when a failure began: first at the verdict's own time, and then at the start of each separate period in which
// the check was violated too. It returns nil if the verdict has no time.
func (v Verdict) Onsets() []Violation {
	if v.At <= 0 {
		return nil
	}
	onsets := []Violation{{Cluster: v.Cluster, From: v.At, To: v.At}}
	for _, period := range v.Violations {
		overlaps := func(o Violation) bool {
			isSamePlace := o.Cluster == "" || o.Cluster == period.Cluster
			return isSamePlace && o.From <= period.To && period.From <= o.To
		}
		if i := slices.IndexFunc(onsets, overlaps); i >= 0 {
			onsets[i].To = max(onsets[i].To, period.To)
		} else if len(onsets) < maxOnsets {
			onsets = append(onsets, period)
		}
	}
	return onsets
}

// failureLines returns a line for each onset of the failures. It leaves out a failed requirement, which has a line already.
func (r *Record) failureLines(failures []Verdict) (l lines) {
	for _, v := range failures {
		isSame := func(e RequirementResult) bool { return e.Outcome == Failed && e.Check == v.Check && e.At == v.At }
		if slices.ContainsFunc(r.Requirements, isSame) {
			continue
		}

		text := "check " + v.Check + " FAILS"
		if i := slices.IndexFunc(r.Others, func(other *Record) bool { return other.Manager == v.Manager }); i >= 0 {
			text = r.Others[i].Who() + ": " + text
		}
		for i, onset := range v.Onsets() {
			problem := ""
			if name := cmp.Or(v.Diagnosis, v.Finding); name != "" && i == 0 { // the other periods may have other causes
				problem = " (" + name + ")"
			}
			l.add(onset.From, rankCheck, onset.Cluster, "", text+problem)
		}
	}
	return l
}
