package contract

import (
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/search"
)

// This file decides which promise each failure is blamed on. A failure can be explained by an earlier one, so the failures of a test have a
// fixed order: first those of the scripted runs, then those of each search, and last the violations of invariants. The decision on a
// failure depends only on the failures before it.
//
// The searches take turns by the wall clock, so one may get ahead of that order. It then waits for the earlier searches. Therefore neither
// a verdict nor the choice of runs depends on the speed of the machine.

// fate is whether a failure fails the test.
type fate int

const (
	fails    fate = iota
	accepted      // Options.Known or Options.Waive lists the promise that is blamed
	deferred      // the decision must wait for the search of an earlier promise
)

// finding is a failure together with the promise that it is blamed on. Its int fields identify promises by their index in suite.trials.
type finding struct {
	search.Failure
	// run is the promise whose run had the failure, and subject is the promise that was being checked. They differ only if the run of one
	// promise has violated an invariant of another.
	run, subject int
	blamed       int
	// breaks is true if the failure breaks the blamed promise. It is false if that promise was already broken or waived, and only explains
	// the failure.
	breaks bool
}

// decide blames a new problem in a run of promise i, and returns the finding and its fate. If the fate is deferred, the finding is zero.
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
	// For a deadlock, the Known line of earlier releases named the promise whose run deadlocked, and not no-deadlock. Accept that name too.
	isKnown := blamed.known || f.Problem.Check == chaos.Deadlock && trials[f.run].known
	if blamed.waived || isKnown && !f.isInexcusable(trials) {
		return accepted
	}
	return fails
}

// isInexcusable reports whether Options.Known cannot accept the failure. That is so if it has kept other promises from being tested, or if
// it comes from the user's own assertion, which leaves the problem without a text.
func (f finding) isInexcusable(trials []trial) bool {
	return f.breaks && (trials[f.subject].halts || f.Problem.Text == "")
}

// decision returns what a failed run means for its subtest and its search. The fate must not be deferred.
func (f finding) decision(trials []trial, fate fate) search.Decision {
	blamed := trials[f.blamed]
	// A failure that another promise only explains does not fail the test. The failure that broke that promise decides.
	d := search.Decision{Fails: f.breaks && fate == fails}

	// Pruning leaves out the runs that resemble this one, although they could show another bug. That is acceptable if the searched promise
	// is itself the one to blame. A busy loop costs a second or more of real time in each run, so it prunes any search, unless the blamed
	// promise is waived.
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

// inOrder returns the indexes of the trials in the order in which their failures are judged: first the promises without a search, then
// those with one. A promise whose scripted run has failed has no search.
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

// blame assigns failures to promises. Failures must be added in order, because an earlier one can explain a later one.
type blame struct {
	trials   []trial
	findings []finding
	// isCause is true for each promise that can explain later failures, because it is waived, or was broken through a check that its causes
	// list.
	isCause []bool
	// needsSecondLoss is true for each promise whose flaw has shown only when an instance lost a lease for the second time. Such a flaw
	// cannot explain a failure after a single loss.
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
	// A deadlock never explains later failures. Otherwise a deadlock that Known accepts for one promise would hide those in other promises.
	isDeadlock := failure.Problem.Check == chaos.Deadlock
	if f.breaks && !isDeadlock && b.trials[f.blamed].hasCauseFor(failure.Problem.Check) {
		showsLate := slices.Contains(failure.Problem.Triggers, laterLoss)
		b.needsSecondLoss[f.blamed] = showsLate && (!b.isCause[f.blamed] || b.needsSecondLoss[f.blamed])
		b.isCause[f.blamed] = true
	}
	b.findings = append(b.findings, f)
	return f
}

// culprit returns the index of the promise to blame for a problem that was found while checking promise i. breaks is false if that promise
// was already broken or waived, and only explains the problem.
func (b *blame) culprit(i int, p chaos.Problem) (index int, breaks bool) {
	for j, other := range b.trials {
		// If a promise is listed in Known and -run leaves it out, presume that it is broken, so that it explains failures as in a full
		// test. Do not presume that if -run names a single run, because the command that repeats a failed run must fail again.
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

// mayExplain reports whether a flaw in promise j would explain a problem found while checking promise i. If the causes of both promises fit
// the problem, j explains it only if j comes before i, because earlier promises are more basic.
func (b *blame) mayExplain(j, i int, p chaos.Problem) bool {
	fits := func(c cause) bool { return c.fits(p) }
	if j >= i && slices.ContainsFunc(b.trials[i].causes, fits) {
		return false
	}
	return slices.ContainsFunc(b.trials[j].causes, fits)
}

// mayShift reports whether a problem found while checking promise i could be blamed on another promise, if that promise turned out to be
// broken.
func (b *blame) mayShift(i int, p chaos.Problem) bool {
	for j := range b.trials {
		if b.mayExplain(j, i, p) {
			return true
		}
	}
	return false
}
