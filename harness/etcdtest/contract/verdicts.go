package contract

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/search"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/explore"
)

// This file decides every verdict, from nothing but the reports of the searches.

type status string

const (
	kept      status = "kept"
	broken    status = "broken"
	waived    status = "waived"
	notTested status = "not tested"
)

// trial is a promise, and what has become of its test so far.
type trial struct {
	rule
	// waived is true if the user has waived it by its name, and faultWaived if that was the fault that it is about.
	waived, faultWaived bool
	// report is nil if it has had no search. untried then says why.
	report  *search.Report
	untried string
}

// verdict is a row of the table.
type verdict struct {
	rule
	status status
	detail string
	// findings are the failures in its runs that get a story.
	findings []finding
	// isCause is true if it can explain other failures: it is waived, or broken by a check that its causes have.
	isCause bool
	// hasOwnFailure is true if it is broken by a failure that no other promise explains.
	hasOwnFailure bool
	// searched is true if more than its scripted run was made.
	searched bool
}

// finding is a failed run, and the promise that it breaks.
type finding struct {
	search.Failure
	breaks rule
}

type verdicts []verdict

// judge returns the verdict on each promise.
func judge(trials []trial) verdicts {
	all := make(verdicts, len(trials))
	for i, t := range trials {
		all[i] = verdict{rule: t.rule, isCause: t.waived}
		all[i].status, all[i].detail = t.withoutFailures()
	}

	for i, t := range trials {
		if t.report == nil {
			continue
		}
		all[i].searched = t.report.Runs > 1
		simplestFirst := slices.Clone(t.report.Failures)
		slices.SortStableFunc(simplestFirst, func(a, b search.Failure) int { return a.Faults - b.Faults })
		for _, f := range simplestFirst {
			all.add(i, f)
		}
	}
	return all
}

// withoutFailures returns the status that a promise has unless a failure changes it, and a detail that may be empty.
func (t trial) withoutFailures() (status, string) {
	r := t.report
	switch {
	case t.waived:
		return waived, ""
	case t.faultWaived:
		return waived, "its fault " + t.fault + " is waived"
	case r == nil:
		return notTested, t.untried
	case r.End == search.Deadline:
		return notTested, outOfTime
	case r.Skipped.Runs > 0:
		_, reason, _ := strings.Cut(r.Skipped.Example, ": ")
		reason, _, _ = strings.Cut(reason, "\n")
		if r.Runs > 1 {
			reason = fmt.Sprintf("%d of its %d runs were skipped: %s", r.Skipped.Runs, r.Runs, reason)
		}
		return notTested, reason
	case r.Passed < max(r.Runs, 1):
		return notTested, leftOut
	case t.runs > 0 && r.Faulted == 0:
		return notTested, "its scripted run has passed, but there was no search"
	}
	return kept, ""
}

// blame returns the index of the promise that a problem in a run of promise i is put down to. breaks is true if the problem breaks that
// promise, and false if that is broken or waived already, and only explains it.
func (all verdicts) blame(i int, p chaos.Problem) (index int, breaks bool) {
	fits := func(c cause) bool { return c.fits(p) }
	isOwn := slices.ContainsFunc(all[i].causes, fits)
	for j, other := range all {
		yields := j < i || j > i && !isOwn // of two promises that fit, the earlier is the simpler
		if yields && other.isCause && slices.ContainsFunc(other.causes, fits) {
			return j, false
		}
	}

	for j, other := range all {
		if other.isBrokenBy(p) {
			return j, true
		}
	}
	return i, true
}

// excuse returns why a problem in a run of promise i says nothing new, so that its search can go on as if it had not failed, or "". A busy
// loop is too slow to be repeated, unless it is waived.
func (all verdicts) excuse(i int, p chaos.Problem) string {
	j, breaks := all.blame(i, p)
	if breaks || p.Check == chaos.BusyLoop && all[j].status == broken {
		return ""
	}
	return fmt.Sprintf("put down to %s: %s", all[j].name, p.Text)
}

// add changes the verdicts for a failure in a run of promise i.
func (all verdicts) add(i int, f search.Failure) {
	j, breaks := all.blame(i, f.Problem)
	own := &all[i]
	blamed := &all[j]

	if breaks {
		if !all.hasStory(i, j, f.Problem) {
			own.findings = append(own.findings, finding{f, blamed.rule})
		}
		if j == i {
			blamed.detail = ""
		} else if !blamed.hasOwnFailure {
			blamed.detail = blamed.shownBy(own.name)
		}
		blamed.status = broken
		blamed.hasOwnFailure = true
		blamed.isCause = blamed.isCause || blamed.hasCauseFor(f.Problem.Check)
	}

	if j != i && own.status != broken {
		own.status = blamed.status
		own.detail = "its failure is put down to " + blamed.name
		if own.runs > 0 && !own.searched {
			own.detail += " (it had no search)"
		}
	}
}

// hasStory reports whether a problem in a run of promise i, which breaks promise j, is like one that has a story.
func (all verdicts) hasStory(i, j int, p chaos.Problem) bool {
	isSame := func(f finding) bool { return f.breaks.name == all[j].name && f.Problem.Check == p.Check }
	if !all[j].isBrokenBy(p) {
		return slices.ContainsFunc(all[i].findings, isSame)
	}
	return slices.ContainsFunc(all, func(v verdict) bool { return slices.ContainsFunc(v.findings, isSame) })
}

// addViolations changes the verdicts for the invariants that have failed in the runs of other promises, and returns the new findings. It
// comes last, since any promise may explain one.
func (all verdicts) addViolations(trials []trial) (findings []finding) {
	type sighting struct {
		search.Violation
		in string
	}
	var sightings []sighting
	for _, t := range trials {
		for _, v := range cmp.Or(t.report, new(search.Report)).Violations {
			sightings = append(sightings, sighting{v, t.name})
		}
	}
	slices.SortStableFunc(sightings, func(a, b sighting) int { return a.Faults - b.Faults })

	for _, s := range sightings {
		i := all.indexOf(s.Promise)
		if trials[i].faultWaived {
			continue
		}
		before := all[i]
		all.add(i, s.Failure)
		findings = append(findings, all[i].findings[len(before.findings):]...)
		if before.hasOwnFailure {
			all[i].detail = before.detail
		} else if all[i].hasOwnFailure {
			all[i].detail = all[i].shownBy(s.in)
		}
	}
	return findings
}

func (p rule) shownBy(other string) string {
	return fmt.Sprintf("%s: a run of %s shows otherwise", p.sentence, other)
}

func (all verdicts) indexOf(name string) int {
	return slices.IndexFunc(all, func(v verdict) bool { return v.name == name })
}

func (all verdicts) statusOf(name string) status { return all[all.indexOf(name)].status }

func (all verdicts) table(trials []trial) string {
	var rows, notes []string
	for i, v := range all {
		detail := cmp.Or(v.detail, v.sentence)
		report := cmp.Or(trials[i].report, new(search.Report))
		if len(report.Waived) > 0 {
			detail += fmt.Sprintf(" (without %s)", strings.Join(report.Waived, ", "))
		}
		rows = append(rows, fmt.Sprintf("%s\t%s\t%s", v.status, v.name, detail))

		for _, remark := range report.Remarks {
			notes = append(notes, fmt.Sprintf("note\t%s\t%s", remark.Promise, remark.Text))
		}
	}
	slices.Sort(notes)
	return "the promises:\n" + explore.Table(append(rows, slices.Compact(notes)...))
}
