package contract

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/internal/gobuild"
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

// verdict is the result for one promise, which becomes a row in the table of results.
type verdict struct {
	trial
	status status
	detail string
	// stories has the failures to print: for each check that breaks the promise, the one with the mildest faults.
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

// rows returns the verdicts to show in the table. The promise no-deadlock is shown only if a run has deadlocked or the options name it. The
// test cannot always tell a deadlock from a mutex that merely stops virtual time, so it does not claim unasked that this promise is kept.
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
		case gobuild.IsReplayBuild():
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

// judgePromise returns the verdict on promise i, given the findings.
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

// block marks the promise as blocked if there are any findings. They are failures of this promise's test that are blamed on other promises.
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

// mildest returns, for each failed check, the finding whose run had the fewest and mildest faults. In a tie, the first finding wins.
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
	// Name is the result of Plan.String, so it always parses.
	plan, _ := chaos.ParsePlan(f.Name)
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

// neededKnown returns the promises that Options.Known must list for the test to pass, including those that it lists already. ok is false if
// no value of Known would make the test pass.
func neededKnown(trials []trial) (names []string, ok bool) {
	trials = slices.Clone(trials)
	// Repeat until nothing fails. Adding a promise to Known can change which promise a failure is blamed on, because a known promise that
	// -run leaves out is presumed broken.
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
