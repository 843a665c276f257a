package contract

import (
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/search"
)

// A failure can be put down to an earlier one, so the failures of a test have a fixed order: first those of the scripted runs, then those
// of each search, and last the violations. A failure's fate depends only on those before it. The searches take turns by the clock, and
// one that gets ahead of that order has to wait. So neither a verdict nor the choice of runs depends on the speed of the machine.

// fate is what a failure means for the test.
type fate int

const (
	fails    fate = iota
	accepted      // by Options.Known or Options.Waive
	deferred      // an unfinished search may change it
)

// finding is a failure, and the promise that it is put down to. Its numbers are indexes of trials.
type finding struct {
	search.Failure
	// run is the promise in whose run it has shown. subject is the one that was checked, which differs only for a violation.
	run, subject int
	blamed       int
	// breaks is false if the blamed promise was broken or waived before, and only explains the failure.
	breaks bool
}

// decide returns the finding and the fate of the next failure in a run of promise i. The finding of a deferred one is zero.
func decide(trials []trial, i int, problem chaos.Problem) (finding, fate) {
	b := newBlame(trials)
	for _, j := range inOrder(trials) {
		if j == i {
			break
		}
		if trials[j].isOpen() && b.mayShift(i, problem) {
			return finding{}, deferred
		}
		b.addFailures(j)
	}

	b.addFailures(i)
	f := b.add(i, i, search.Failure{Problem: problem})
	return f, f.fate(trials)
}

// allFindings returns the findings of a test that has ended.
func allFindings(trials []trial) []finding {
	b := newBlame(trials)
	for _, i := range inOrder(trials) {
		b.addFailures(i)
	}
	b.addViolations()
	return b.findings
}

// fate returns fails or accepted.
func (f finding) fate(trials []trial) fate {
	blamed := trials[f.blamed]
	// Earlier releases have printed the promise of its run for a deadlock.
	isKnown := blamed.known || f.Problem.Check == chaos.Deadlock && trials[f.run].known
	if blamed.waived || isKnown && !f.isInexcusable(trials) {
		return accepted
	}
	return fails
}

// isInexcusable reports whether the failure has kept other promises from being tested, or is that of the user's own assertion.
func (f finding) isInexcusable(trials []trial) bool {
	return f.breaks && (trials[f.subject].halts || f.Problem.Text == "")
}

// decision returns what a run's failure means for its subtest and its search, once it is no longer deferred.
func (f finding) decision(trials []trial, fate fate) search.Decision {
	blamed := trials[f.blamed]
	d := search.Decision{Fails: f.breaks && fate == fails} // one that is only explained leaves that to its cause

	// The runs that are like it could show another bug, which matters less in a promise that is broken anyway. A busy loop costs a
	// second or more in each run, so it prunes any search unless it is waived.
	d.Prunes = f.blamed == f.run || f.Problem.Check == chaos.BusyLoop && !blamed.waived
	d.Excused = !f.breaks && !d.Prunes

	switch {
	case d.Fails:
		d.Reason = fmt.Sprintf("it breaks %s: %s", blamed.name, f.Problem.Text)
	case f.breaks:
		d.Reason = fmt.Sprintf("a known failure of %s: %s", blamed.name, f.Problem.Text)
	default:
		d.Reason = fmt.Sprintf("put down to %s: %s", blamed.name, f.Problem.Text)
	}
	return d
}

// inOrder returns the indexes of the trials in the order of their failures. A failure of a scripted run leaves no search.
func inOrder(trials []trial) []int {
	var scripts, searches []int
	for i, t := range trials {
		if t.searched {
			searches = append(searches, i)
		} else {
			scripts = append(scripts, i)
		}
	}
	return append(scripts, searches...)
}

// blame puts failures down to promises, one after the other.
type blame struct {
	trials   []trial
	findings []finding
	// isCause is true for a promise that can explain failures: it is waived, or broken by a check that its causes have.
	isCause []bool
	// needsSecondLoss is true for such a promise if its flaw shows only at a later loss of a lease.
	needsSecondLoss []bool
}

func newBlame(trials []trial) *blame {
	b := &blame{trials: trials, needsSecondLoss: make([]bool, len(trials))}
	for _, t := range trials {
		b.isCause = append(b.isCause, t.waived)
	}
	return b
}

func (b *blame) addFailures(i int) {
	for _, failure := range b.trials[i].failures() {
		b.add(i, i, failure)
	}
}

// addViolations adds the invariants that have failed in the runs of other promises, those with the fewest faults first.
func (b *blame) addViolations() {
	var all []finding
	for i, t := range b.trials {
		for _, v := range t.results().Violations {
			all = append(all, finding{Failure: v.Failure, run: i, subject: indexOf(b.trials, v.Promise)})
		}
	}
	slices.SortStableFunc(all, func(a, b finding) int { return a.Faults - b.Faults })

	for _, f := range all {
		if !b.trials[f.subject].faultWaived {
			b.add(f.run, f.subject, f.Failure)
		}
	}
}

func (b *blame) add(run, subject int, failure search.Failure) finding {
	f := finding{Failure: failure, run: run, subject: subject}
	f.blamed, f.breaks = b.culprit(subject, failure.Problem)
	isDeadlock := failure.Problem.Check == chaos.Deadlock // one that is accepted for its run must not excuse the next
	if f.breaks && !isDeadlock && b.trials[f.blamed].hasCauseFor(failure.Problem.Check) {
		showsLate := slices.Contains(failure.Problem.Triggers, laterLoss)
		b.needsSecondLoss[f.blamed] = showsLate && (!b.isCause[f.blamed] || b.needsSecondLoss[f.blamed])
		b.isCause[f.blamed] = true
	}
	b.findings = append(b.findings, f)
	return f
}

// culprit returns the promise that a problem of promise i is put down to, and whether the problem breaks it.
func (b *blame) culprit(i int, p chaos.Problem) (index int, breaks bool) {
	for j, other := range b.trials {
		// A known promise that is not run may have any flaw. But the command that repeats a failed run must fail again.
		isPresumed := other.known && other.unselected && !b.trials[i].singleRun
		isTooEarly := b.needsSecondLoss[j] && !slices.Contains(p.Triggers, secondLoss)
		isCause := isPresumed || b.isCause[j] && !isTooEarly
		if isCause && b.mayExplain(j, i, p) {
			return j, false
		}
	}
	for j, other := range b.trials {
		if other.isBrokenBy(p) {
			return j, !other.waived
		}
	}
	return i, true
}

// mayExplain reports whether a flaw of promise j would explain a problem of promise i. Of two that fit, the earlier is the simpler.
func (b *blame) mayExplain(j, i int, p chaos.Problem) bool {
	fits := func(c cause) bool { return c.fits(p) }
	if j >= i && slices.ContainsFunc(b.trials[i].causes, fits) {
		return false
	}
	return slices.ContainsFunc(b.trials[j].causes, fits)
}

// mayShift reports whether further failures could change the promise that a problem of promise i is put down to.
func (b *blame) mayShift(i int, p chaos.Problem) bool {
	for j := range b.trials {
		if b.mayExplain(j, i, p) {
			return true
		}
	}
	return false
}
