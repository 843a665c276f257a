package gate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// proof is the evidence needed to call a problem new. The current build must show the problem in at least ownShown of ownRuns runs, and the
// baseline in none of oldRuns runs.
type proof struct{ ownShown, ownRuns, oldRuns int }

var (
	// fullProof is required before a new problem may fail the command. A flaky problem that is equally likely in both builds meets it at
	// most once in 31,000 comparisons.
	fullProof = proof{ownShown: 5, ownRuns: 10, oldRuns: 32}
	// quickProof is enough for further problems once another one has had a full proof. Its baseline runs reveal most old problems, so every
	// comparison begins with them.
	quickProof = proof{ownShown: 3, ownRuns: 3, oldRuns: 4}
)

// comparison holds the runs of both builds for one scenario, schedule or trial, and decides from them which failures are new. It executes
// no runs itself.
type comparison struct {
	own []sample // the current build's runs; the first is the one being judged
	old []sample // the baseline's runs that have a verdict
	// untested counts the baseline's runs that tested nothing. They count towards a proof, but show neither a harm nor a stuck client.
	untested int
	needs    proof
	isSoak   bool
	// comparesHarm is set if the harm, which is how long views were stale and keys were missing, is compared too. It is false for a result
	// that only sums up trials.
	comparesHarm bool
	// isAccepted reports whether a failure is in the --known list.
	isAccepted func(record.Verdict) bool
	// skipped and undecided give the reason why the comparison ended early. skipped is set if the baseline cannot run the scenario at all,
	// and undecided if runs gave no verdict.
	skipped, undecided string
}

func problemOf(v record.Verdict) string { return rank.NarrowestEntry(v).String() }

// shows reports whether verdicts include the problem of failure, in a form that is not much milder. One name can cover a recovery that is
// only slow, and no recovery at all, so the check must be the same or a worse one. A false claim or a vacancy that ended must not have been
// much shorter: a claim of 1 s has the same name as one of 80 s. faultRatio is that of [isMuchWorse].
func shows(verdicts []record.Verdict, failure record.Verdict, faultRatio float64) bool {
	return slices.ContainsFunc(verdicts, func(v record.Verdict) bool {
		isShorter := v.Ending == rule.EndedLate && isMuchWorse(failure.LastedMs, v.LastedMs, faultRatio)
		isMilder := isShorter || rank.HasMilderCheck(v, failure)
		return v.Outcome == record.Failed && problemOf(v) == problemOf(failure) && !isMilder
	})
}

// numOld returns how often the baseline has run without a reason to doubt its result.
func (c *comparison) numOld() int { return len(c.old) + c.untested }

// inEachOldRun reports whether holds is true for every baseline run. It returns true if there are none.
func (c *comparison) inEachOldRun(holds func(old sample) bool) bool {
	return !slices.ContainsFunc(c.old, func(old sample) bool { return !holds(old) })
}

func (c *comparison) isOld(failure record.Verdict) bool {
	return slices.ContainsFunc(c.old, func(old sample) bool {
		return shows(old.Verdicts, failure, faultRatio(c.own[0], old, failure.Check))
	})
}

// isHidden reports whether a busy loop may have ended a baseline run before the failure could occur, or may be the same loop under another
// name. A loop that ends its run is named after a function found by sampling the stack, so its name can vary between runs.
func (c *comparison) isHidden(failure record.Verdict) bool {
	isLoop := func(v record.Verdict) bool { return v.Rule == rule.BusyLoop }
	hides := func(old record.Verdict) bool {
		mayBeSameLoop := isLoop(old) && runstate.IsFatalLoop(failure)
		return runstate.IsFatalLoop(old) || mayBeSameLoop
	}
	return c.hasOldVerdict(hides)
}

// hasOldVerdict reports whether a baseline run has a matching verdict. It ignores runs with trials, whose verdicts belong to single trials.
func (c *comparison) hasOldVerdict(matches func(record.Verdict) bool) bool {
	return slices.ContainsFunc(c.old, func(old sample) bool { return len(old.Trials) == 0 && slices.ContainsFunc(old.Verdicts, matches) })
}

// isMovedPanic reports whether a failure is a panic, and the baseline panics with the same message. A panic is named after its function, so
// the same panic gets a new name if the code moves into a helper, or if the compiler stops inlining it.
func (c *comparison) isMovedPanic(failure record.Verdict) bool {
	return failure.Panic != "" && c.hasOldVerdict(func(old record.Verdict) bool { return old.Panic == failure.Panic })
}

// failures returns the failures of a run of the current build, plus any for doing much more harm than the baseline.
func (c *comparison) failures(own sample) []record.Verdict {
	return slices.Concat(own.Verdicts, c.greaterHarms(own))
}

// timesShown returns the number of runs of the current build that have the failure. It includes failures that isOtherName accepts as
// repeats.
func (c *comparison) timesShown(failure record.Verdict) (n int) {
	isOtherName := func(v record.Verdict) bool { return c.isOtherName(v, failure) }
	isNewForm := func(v record.Verdict) bool { return !c.isOld(v) } // a milder form counts too, unless the baseline has it
	for _, own := range c.own {
		forms := withProblems(c.failures(own), []record.Verdict{failure})
		if shows(forms, failure, 1) || slices.ContainsFunc(forms, isNewForm) || slices.ContainsFunc(own.Verdicts, isOtherName) {
			n++
		}
	}
	return n
}

// isOtherName reports whether v, a failure with a later seed, counts as a repeat of a failure in the first run although its name differs.
// One bug can fail a check under several names. For example, a late Close is slow-close with one seed, and hung-close with the next. v must
// itself be absent from the baseline. Otherwise a rare failure would be confirmed by the repeats of an old one.
func (c *comparison) isOtherName(v, failure record.Verdict) bool {
	needsRepeats := !rule.NeedsOldBuild(failure.Rule) && !c.isOld(failure)
	isNewName := v.Check == failure.Check && !shows(c.own[0].Verdicts, v, 1)
	if !needsRepeats || !isNewName {
		return false
	}

	mayBeNoWorse := rule.IsLate(v.Rule) && slices.ContainsFunc(c.old, func(old sample) bool { return old.violates(v.Check) })
	mayBeOld := c.isMovedPanic(v) || c.isHidden(v) || mayBeNoWorse
	return !c.isOld(v) && !mayBeOld && !c.isAccepted(v)
}

// proofOf returns the proof that a failure needs. A difference cannot fail the command, so a quick one is enough.
func (c *comparison) proofOf(failure record.Verdict) proof {
	if rule.IsDifference(failure.Rule) {
		return quickProof
	}
	return c.needs
}

// isRare reports whether a failure has repeated so rarely in the current build that the remaining runs cannot complete its proof.
func (c *comparison) isRare(failure record.Verdict) bool {
	needs := c.proofOf(failure)
	runsLeft := max(needs.ownRuns-len(c.own), 0)
	return c.timesShown(failure)+runsLeft < needs.ownShown
}

// needsOwnRun reports whether another run of the current build may complete the proof of a failure.
func (c *comparison) needsOwnRun(failure record.Verdict) bool {
	return c.timesShown(failure) < c.proofOf(failure).ownShown && !c.isRare(failure)
}

// needsOldRun reports whether the baseline has not yet run often enough without a failure. A rare failure needs more runs, so that an old
// bug that is just as rare is unlikely to stay hidden. For example, if it has shown twice instead of five times, it needs 80 instead of 32.
func (c *comparison) needsOldRun(failure record.Verdict) bool {
	needs := c.proofOf(failure)
	shown := min(c.timesShown(failure), needs.ownShown)
	return c.numOld()*shown < needs.oldRuns*needs.ownShown
}

// suspects returns the failures that may still turn out to be new.
func (c *comparison) suspects() []record.Verdict {
	return slices.DeleteFunc(c.failures(c.own[0]), func(v record.Verdict) bool {
		status, _ := c.excuse(v)
		return v.Known || status != ""
	})
}

// excuse returns a status other than new for a failure, with an explanation, if the runs so far justify one. Otherwise both results are
// empty.
func (c *comparison) excuse(failure record.Verdict) (status, note string) {
	cured, isUncovered := c.curedWorse(failure)
	switch {
	case c.isOld(failure):
		return rank.Old, "The old build has it too."
	case c.isMovedPanic(failure):
		return rank.Doubtful, "The old build panics there with the same text, but in another function."
	case c.isHidden(failure):
		return rank.Doubtful, "A busy loop has ended a run. To compare what follows it, both builds must be replay builds."
	case len(c.old) >= quickProof.oldRuns && c.inEachOldRun(func(old sample) bool { return old.endedBefore(failure) }):
		return rank.Undecided, fmt.Sprintf("The old build ran %s, but always crashed or ended before any fault.", times(len(c.old)))
	case c.isNoWorse(failure):
		return rank.NoWorse, fmt.Sprintf("%s, but always did as much harm under “%s” there.", c.describeOldRuns(), failure.Check)
	case isUncovered:
		return rank.Uncovered, fmt.Sprintf("%s, but was always stuck in “%s”, which is worse. "+
			"Check whether your fix has added this problem.", c.describeOldRuns(), rank.FullName(cured))
	case !c.isRare(failure):
		return "", ""
	}

	note = fmt.Sprintf("%s, but this one showed it in only %d of %d runs.", c.describeOldRuns(), c.timesShown(failure), len(c.own))
	switch {
	// With a quick proof, the command has failed already. In a soak, some of the many schedules would hide any rare old bug by chance.
	case c.proofOf(failure) == quickProof, c.isSoak:
		return rank.Doubtful, note
	case c.needsOldRun(failure):
		return "", ""
	}
	return rank.Undecided, note
}

// status returns the final status of a failure, such as new or old, and a note on what the baseline did.
func (c *comparison) status(failure record.Verdict) (status, note string) {
	if status, note = c.excuse(failure); status != "" {
		return status, note
	}

	milder, hasMilder := c.milderForm(failure)
	switch {
	case c.undecided != "":
		return rank.Undecided, c.undecided + "."
	case rule.IsDifference(failure.Rule):
		return rank.Undecided, ""
	case c.skipped != "":
		return rank.New, fmt.Sprintf("It counts as new, since the old build skipped this: %s.", c.skipped)
	case hasMilder && milder.Check != failure.Check:
		return rank.New, fmt.Sprintf("Here it fails “%s”. The old build ran %s, and there it failed only “%s”.",
			failure.Check, times(c.numOld()), milder.Check)
	case hasMilder && failure.Ending == rule.NeverEnded:
		return rank.New, fmt.Sprintf("Here it never ended. The old build ran %s, and there it always ended much sooner.", times(c.numOld()))
	case hasMilder:
		return rank.New, fmt.Sprintf("The old build ran %s, and there it always ended much sooner.", times(c.numOld()))
	case len(c.gone()) > 0:
		return rank.New, fmt.Sprintf("%s, but always had %s there, which has gone.", c.describeOldRuns(), quoted(c.gone()))
	}
	return rank.New, c.describeOldRuns() + "."
}

// milderForm returns a failure of the baseline with the same problem as a failure that is not old.
func (c *comparison) milderForm(failure record.Verdict) (milder record.Verdict, isFound bool) {
	for _, old := range c.old {
		if same := withProblems(old.Verdicts, []record.Verdict{failure}); len(same) > 0 {
			return same[0], true
		}
	}
	return record.Verdict{}, false
}

func (c *comparison) describeOldRuns() string {
	return "The old build ran " + times(c.numOld()) + " without it"
}

// gone returns the failures that occurred in every baseline run and in no run of the current build.
func (c *comparison) gone() (failures []record.Verdict) {
	for i, old := range c.old {
		if i == 0 {
			failures = old.Verdicts
		}
		failures = withProblems(failures, old.Verdicts)
	}
	for _, own := range c.own {
		failures = withoutProblems(failures, own.Verdicts)
	}
	return failures
}

// quoted returns the names of failures for use in a sentence. Each is quoted, because a name such as "no crash: crash" would be unreadable
// otherwise.
func quoted(failures []record.Verdict) string {
	return "“" + strings.Join(rank.FullNames(failures), "”, “") + "”"
}

func times(n int) string { return format.Plural(n, "time", "times") }
