package contract

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/harness/replay"
)

type status string

const (
	kept      status = "kept"
	broken    status = "broken"
	known     status = "known"
	blocked   status = "blocked"
	waived    status = "waived"
	notTested status = "not tested"
)

// verdict is a row of the table.
type verdict struct {
	trial
	status status
	detail string
	// stories has the mildest failure of each check that breaks the promise.
	stories []finding
	// inexcusable is true if Options.Known cannot accept one of its failures.
	inexcusable bool
}

type verdicts []verdict

// judge returns the verdict on each promise of a test that has ended.
func judge(trials []trial) (all verdicts) {
	findings := allFindings(trials)
	for i := range trials {
		all = append(all, judgePromise(trials, i, findings))
	}
	return all
}

// rows returns the verdicts for the table. A deadlock cannot always be told from a clock that has stopped, so its promise has a row only
// if a run has shown one, or the options name it.
func (all verdicts) rows() (rows verdicts) {
	isUntested := func(v verdict) bool { return v.hasSubtest() && v.status == notTested }
	for _, v := range all {
		switch {
		case v.hasSubtest(), v.status != notTested:
		case !v.known:
			continue
		case slices.ContainsFunc(all, verdict.hasDeadlockNote):
			v.status = known
			v.detail = "a run that gives only notes has deadlocked"
		case replay.Built():
			v.detail = "under stormwatch test, a deadlock breaks the promise of its run"
		case slices.ContainsFunc(all, isUntested):
			v.detail = "no run has deadlocked, but other promises were not tested"
		default:
			v.status = kept
			v.detail = "no run has deadlocked"
		}
		rows = append(rows, v)
	}
	return rows
}

// judgePromise returns the verdict that some findings give on promise i.
func judgePromise(trials []trial, i int, findings []finding) verdict {
	v := verdict{trial: trials[i]}
	v.status, v.detail = v.withoutFailures()

	own := filter(findings, func(f finding) bool { return f.breaks && f.blamed == i })
	if len(own) == 0 {
		v.block(trials, filter(findings, func(f finding) bool { return f.subject == i }))
		return v
	}

	v.status = known
	if slices.ContainsFunc(own, func(f finding) bool { return f.fate(trials) == fails }) {
		v.status = broken
	}
	v.inexcusable = slices.ContainsFunc(own, func(f finding) bool { return f.isInexcusable(trials) })
	v.stories = mildest(filter(findings, func(f finding) bool { return f.blamed == i && (f.breaks || v.isBrokenBy(f.Problem)) }))

	v.detail = ""
	if !slices.ContainsFunc(own, func(f finding) bool { return f.run == i }) {
		v.detail = fmt.Sprintf("%s: a run of %s shows otherwise", v.sentence, trials[v.stories[0].run].name)
	}
	if v.status == known && !v.known {
		v.detail += "; put it into Known in place of the promises that it blocks"
	}
	return v
}

// block changes the verdict for failures that are put down to other promises, if there are any.
func (v *verdict) block(trials []trial, findings []finding) {
	var blockers []string
	for _, f := range findings {
		if name := trials[f.blamed].name; !slices.Contains(blockers, name) {
			blockers = append(blockers, name)
		}
	}
	if len(blockers) == 0 {
		return
	}

	v.status = blocked
	v.detail = "by " + strings.Join(blockers, ", ")
	if v.runs > 0 && !v.searched {
		v.detail += " (it had no search)"
	}
}

// mildest returns one finding for each check: the first of those with the mildest faults.
func mildest(findings []finding) (chosen []finding) {
	for _, f := range findings {
		i := slices.IndexFunc(chosen, func(other finding) bool { return other.Problem.Check == f.Problem.Check })
		if i < 0 {
			chosen = append(chosen, f)
		} else if f.plan().IsMilder(chosen[i].plan()) {
			chosen[i] = f
		}
	}
	return chosen
}

func (f finding) plan() chaos.Plan {
	plan, _ := chaos.ParsePlan(f.Name) // the search has printed it
	return plan
}

func filter(findings []finding, keep func(finding) bool) (kept []finding) {
	for _, f := range findings {
		if keep(f) {
			kept = append(kept, f)
		}
	}
	return kept
}

func (v verdict) hasDeadlockNote() bool {
	return slices.ContainsFunc(v.results().Remarks, func(note chaos.Remark) bool { return note.IsDeadlock })
}

func (v verdict) isFixed() bool { return v.known && v.status == kept }

func (v verdict) isBroken() bool { return v.status == broken }

// failsTest reports whether a promise is broken.
func (all verdicts) failsTest() bool { return slices.ContainsFunc(all, verdict.isBroken) }

// neededKnown returns the promises that Options.Known has or needs for the test to pass, or false if it cannot achieve that.
func neededKnown(trials []trial) (names []string, ok bool) {
	trials = slices.Clone(trials)
	// A known promise that the flag -run leaves out explains failures, which can uncover others.
	for all := judge(trials); all.failsTest(); all = judge(trials) {
		for i, v := range all {
			if v.inexcusable {
				return nil, false
			}
			trials[i].known = v.known || v.isBroken()
		}
	}

	for _, t := range trials {
		if t.known {
			names = append(names, t.name)
		}
	}
	return names, true
}
