package contract

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/search"
	"github.com/stormwatch/stormwatch/internal/format"
)

// This file decides every verdict, from nothing but the reports of the searches.

type status string

const (
	kept      status = "kept"
	broken    status = "broken"
	known     status = "known"
	waived    status = "waived"
	notTested status = "not tested"
)

// trial is a promise, and what has become of its test so far.
type trial struct {
	rule
	// waived is true if the user has waived it by its name, and faultWaived if that was the fault that it is about.
	waived, faultWaived bool
	known               bool
	// unselected is true if a flag has left out its subtest.
	unselected bool
	// halts is true if its failure has kept other promises from being tested.
	halts bool
	// report is nil if it has had no search. untried then says why, and also why a search was stopped.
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
	// isCause is true if it can explain other failures: it is waived, known and not run, or broken by a check that its causes have.
	isCause bool
	// hasOwnFailure is true if it is broken by a failure that no other promise explains.
	hasOwnFailure bool
	// searched is true if more than its scripted run was made.
	searched bool
	// putDownTo is the promise whose fate it shares, if it has no failure of its own.
	putDownTo string
	// listed is true if Options.Known has it, and inexcusable if that cannot accept its failure.
	listed, inexcusable bool
}

// finding is a failed run, and the promise that it breaks.
type finding struct {
	search.Failure
	breaks rule
}

type verdicts []verdict

// judge returns the verdict on each promise, from the runs that have failed so far.
func judge(trials []trial) verdicts {
	all := fromFailures(trials)
	all.applyKnown(trials)
	return all
}

// judgeAll is judge at the end of the test. It adds the violations, and returns their findings too.
func judgeAll(trials []trial) (verdicts, []finding) {
	all := fromFailures(trials)
	findings := all.addViolations(trials)
	all.applyKnown(trials)
	return all, findings
}

// fromFailures takes the failures in the order of the test: first those of the scripted runs, and then those of each search.
func fromFailures(trials []trial) verdicts {
	all := make(verdicts, len(trials))
	for i, t := range trials {
		all[i] = verdict{rule: t.rule, listed: t.known, searched: t.results().Runs > 1}
		all[i].isCause = t.waived || t.known && t.unselected
		all[i].status, all[i].detail = t.withoutFailures()
	}

	for _, scripted := range []bool{true, false} {
		for i, t := range trials {
			failures := slices.Clone(t.results().Failures)
			failures = slices.DeleteFunc(failures, func(f search.Failure) bool { return (f.Faults == 0) != scripted })
			slices.SortStableFunc(failures, func(a, b search.Failure) int { return a.Faults - b.Faults })
			for _, f := range failures {
				all.add(i, f)
			}
		}
	}
	return all
}

// results returns its report, or an empty one.
func (t trial) results() *search.Report { return cmp.Or(t.report, new(search.Report)) }

// applyKnown changes broken to known where Options.Known has the promise, or the one whose fate it shares.
func (all verdicts) applyKnown(trials []trial) {
	for i, v := range all {
		for _, f := range v.findings {
			if trials[i].halts || f.Problem.Text == "" { // without a text, the run has failed its own test
				all[all.indexOf(f.breaks.name)].inexcusable = true
			}
		}
	}

	for i, v := range all {
		if v.status != broken {
			continue
		}
		if !v.hasOwnFailure {
			v = all[all.indexOf(v.putDownTo)]
		}
		if v.listed && !v.inexcusable {
			all[i].status = known
		}
	}
}

// neededKnown returns the promises that Options.Known has or needs for the test to pass, or false if it cannot achieve that.
func (all verdicts) neededKnown() (names []string, ok bool) {
	for _, v := range all {
		if v.inexcusable {
			return nil, false
		}
		if v.listed || v.hasOwnFailure {
			names = append(names, v.name)
		}
	}
	return names, true
}

func (v verdict) isFixed() bool { return v.listed && v.status == kept }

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
		return notTested, fmt.Sprintf("%s (%s passed)", t.untried, format.Plural(r.Passed, "run", "runs"))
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
	if breaks || p.Check == chaos.BusyLoop && all[j].status != waived {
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
		own.status = broken
		if blamed.status == waived {
			own.status = waived
		}
		own.putDownTo = blamed.name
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
		for _, v := range t.results().Violations {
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
