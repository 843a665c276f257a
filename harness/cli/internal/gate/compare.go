package gate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/cli/internal/terminal"
	"github.com/stormwatch/stormwatch/harness/internal/judge"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/shell"
)

// Subject describes the scenario or schedule that produced a result, with all that is needed to run it again in either build.
type Subject struct {
	// Name labels the run in the progress display. Scenario is the name under which a list of known failures refers to it.
	Name, Scenario string
	IsSoak         bool
	// NeedsLease means that the scenario is skipped for a client that keeps no key under a lease.
	NeedsLease bool
	// First ends the comparison of trials at the first new failure.
	First bool
	Spec  runner.Spec
	// Flags are the flags that select the spec's client, workload and limits.
	Flags []string
	Known rank.KnownList
	// Rerun runs a spec once in the current build.
	Rerun    func(runner.Spec) *harness.Result
	Progress *terminal.Progress
}

// Compare sets the Baseline field of each failure in r that is not already known, to mark it as new or old, for example. It also fails r if
// a view was stale, or a key was missing, for much longer than in the baseline. If r has a failure and the baseline gives no verdict, r
// becomes not judged. Each trial is compared separately. Compare blocks for dozens of further runs of r and of each trial.
func (b *Build) Compare(ctx context.Context, s Subject, r *harness.Result) {
	s.Spec.Seed = r.Seed
	if r.Outcome == record.Skipped && !r.Usage {
		b.compareSkip(ctx, s, r)
	}
	if !hasVerdict(r.Outcome) {
		return
	}

	var old []sample
	firstOld := func() sample {
		if len(old) == 0 {
			first, _ := b.run(ctx, s) // on an error, first has no outcome, which the callers check for
			old = append(old, first)
		}
		return old[0]
	}
	old = b.compare(ctx, s, r, nil)
	b.compareTrials(ctx, s, r, firstOld)

	// A restart can hide a bug, so compare how often the client exited. If it never exited, that is not worth an extra run of the baseline.
	exits, isKnown := sampleOf(r).exits()
	isWorthComparing := exits > 0 || len(old) > 0
	isComparable := isKnown && !s.IsSoak && b.mismatch == ""
	if isComparable && isWorthComparing {
		noteExits(r, exits, firstOld())
	}

	b.lookForFixes(ctx, s, r, old)

	status := rank.RunStatus(r.Verdicts)
	if status != "" && r.Outcome == record.Passed {
		r.Outcome = record.Failed
		// r may stand for several passes with different seeds, but only the first was compared, so drop the count.
		r.Runs = 0
	}
	r.Known = s.Known.Mark(s.Scenario, r.Outcome, r.Verdicts)
	switch {
	case status == rank.Undecided:
		leaveUnjudged(r)
	case ctx.Err() != nil && status != rank.New:
		*r = *harness.NotJudged(*r, runner.ErrInterrupted)
		r.Known, r.Verdicts = false, nil
	default:
		r.WithdrawDoubtfulPass()
	}
}

// noteExits replaces r's note on how often the client exited with a note that gives the counts of both builds. It removes the note if the
// counts are equal, and leaves it alone if the baseline's count is unknown.
func noteExits(r *harness.Result, now int, old sample) {
	before, isKnown := old.exits()
	if !isKnown {
		return
	}

	r.Verdicts = slices.DeleteFunc(r.Verdicts, func(v record.Verdict) bool { return v.Evidence == judge.DescribeExits(now) })
	if now != before {
		r.Verdicts = append(r.Verdicts, runstate.NewNote(judge.DescribeExits(now)+", and in the old build "+times(before)))
	}
}

// leaveUnjudged makes a result not judged, and describes its undecided failures in the cause.
func leaveUnjudged(r *harness.Result) {
	undecided := slices.DeleteFunc(r.Failed(), func(v record.Verdict) bool { return v.Baseline != rank.Undecided })
	r.Outcome = record.NotJudged
	r.Known = false
	r.Cause = "it differs from the old build, perhaps on purpose."
	if i := slices.IndexFunc(undecided, func(v record.Verdict) bool { return !rule.IsDifference(v.Rule) }); i >= 0 {
		r.Cause = fmt.Sprintf("it fails with %s, but whether that is new is undecided. %s", quoted(undecided), undecided[i].BaselineNote)
	}
	for _, v := range undecided {
		v.BaselineNote, v.Requests = "", nil
		r.Cause += "\n  " + rank.Describe(v).Text("    ")
	}
}

// compareTrials compares each trial in r with the baseline. For each problem, r then carries the failure with the most urgent status among
// its trials. oldSeries returns one baseline run of the whole scenario, which is quicker than running each trial separately. A failed trial
// that is missing from that run is run in the baseline by itself.
func (b *Build) compareTrials(ctx context.Context, s Subject, r *harness.Result, oldSeries func() sample) {
	var failures []record.Verdict
	worse := 0
	for i, trial := range r.Trials {
		if s.First && rank.RunStatus(failures) == rank.New {
			dropTrials(r, i, failures)
			break
		}
		if !hasVerdict(trial.Outcome) {
			continue
		}

		one := s
		one.Name = fmt.Sprintf("%s (%s)", s.Name, trial.Schedule)
		one.Spec.Scenario = runner.ScenarioRef{Name: "schedule", Schedule: trial.Schedule}
		old := b.compare(ctx, one, trial, func() []sample {
			isUseless := func(old sample) bool { return old.Schedule != trial.Schedule || !hasVerdict(old.Outcome) }
			return slices.DeleteFunc(slices.Clone(oldSeries().Trials), isUseless)
		})
		if len(old) == 0 && rank.RunStatus(trial.Verdicts) == rank.New {
			excuseUnreached(trial, oldSeries())
		}
		if hasNote(trial, harmNotCompared) && !hasNote(r, harmNotCompared) {
			r.Verdicts = append(r.Verdicts, harmNotCompared)
		}
		if trial.Outcome == record.Passed && len(trial.Failed()) > 0 {
			trial.Outcome = record.Failed
			if slices.ContainsFunc(trial.Failed(), func(v record.Verdict) bool { return !rule.IsDifference(v.Rule) }) {
				worse++
			}
		}
		failures = append(failures, trial.Failed()...)
	}
	// The scenario's own summary has counted these trials as passed, so add a note that corrects it.
	if worse > 0 {
		note := fmt.Sprintf("%d of the trials that passed their checks did much more harm than in the old build", worse)
		r.Verdicts = append(r.Verdicts, runstate.NewNote(note))
	}

	mayDoLess := func(trial *harness.Result) bool {
		return trial.Outcome == record.Passed && b.mayDoLess(sampleOf(trial))
	}
	if slices.ContainsFunc(r.Trials, mayDoLess) && oldSeries().isUnjudged() {
		r.Verdicts = append(r.Verdicts, habitsNotCompared)
	}

	urgency := func(v record.Verdict) int { return slices.Index(rank.Statuses, rank.Status(v)) }
	slices.SortStableFunc(failures, func(a, b record.Verdict) int { return urgency(a) - urgency(b) })
	for i, v := range r.Verdicts {
		first := slices.IndexFunc(failures, func(f record.Verdict) bool { return problemOf(f) == problemOf(v) })
		if v.Outcome == record.Failed && v.Trial != "" && first >= 0 {
			r.Verdicts[i] = failures[first]
		}
	}
	for _, f := range failures {
		if rule.NeedsOldBuild(f.Rule) && !shows(r.Verdicts, f, 1) {
			r.Verdicts = rank.Verdicts(append(r.Verdicts, f))
		}
	}
}

// excuseUnreached marks the failures of a trial that the baseline has skipped, if the trial has a second fault and the baseline already
// fails after the first. A failure is then old if the baseline has the same problem in another trial. It is uncovered if the baseline fails
// the same check after the first fault. Otherwise a change that recovers from the first fault would fail the gate just because it reaches
// the second.
func excuseUnreached(trial *harness.Result, oldSeries sample) {
	_, steps, _ := strings.Cut(trial.Schedule, "trial ") // the clusters may differ, because a failure is confirmed with three members
	first := slices.IndexFunc(oldSeries.Trials, func(old sample) bool {
		_, oldSteps, _ := strings.Cut(old.Schedule, "trial ")
		return old.Outcome == record.Failed && strings.HasPrefix(steps, oldSteps+"; ")
	})
	if first < 0 {
		return
	}

	for i, v := range trial.Verdicts {
		switch {
		case v.Baseline != rank.New:
			continue
		case shows(oldSeries.Verdicts, v, 1):
			v.Baseline = rank.Old
			v.BaselineNote = "The old build does not reach this trial, but has it in another one."
		case oldSeries.Trials[first].fails(v.Check):
			v.Baseline = rank.Uncovered
			v.BaselineNote = fmt.Sprintf("The old build does not reach this trial, since its first fault already fails “%s”.", v.Check)
		default:
			continue
		}
		v.Known = true
		trial.Verdicts[i] = v
	}
}

// dropTrials removes the trials from the index from on, and the problems that only they have shown. Those trials were not compared, so
// their problems may be old. compared has the failures of the other trials.
func dropTrials(r *harness.Result, from int, compared []record.Verdict) {
	r.Verdicts = slices.DeleteFunc(r.Verdicts, func(v record.Verdict) bool {
		isCompared := slices.ContainsFunc(compared, func(f record.Verdict) bool { return problemOf(f) == problemOf(v) })
		return v.Outcome == record.Failed && v.Trial != "" && !isCompared
	})
	r.Verdicts = append(r.Verdicts, runstate.NewNote("because of --first, the trials after the first new problem were not compared"))
	r.Trials = r.Trials[:from]
}

// compare compares one run with the baseline, and marks its failures. It ignores the failures of the run's trials. firstOld, if not nil,
// returns baseline runs that already exist. compare returns all baseline runs that it used.
func (b *Build) compare(ctx context.Context, s Subject, r *harness.Result, firstOld func() []sample) []sample {
	c := &comparison{
		own: []sample{sampleOf(r)}, needs: fullProof, comparesHarm: len(r.Trials) == 0, isSoak: s.IsSoak,
		isAccepted: func(v record.Verdict) bool { return s.Known.Accepts(rank.Failure{Verdict: v, Scenario: s.Scenario}) },
	}
	isSuspect := len(c.suspects()) > 0
	mayDoLess := b.mayDoLess(c.own[0])
	if firstOld != nil && (isSuspect || mayDoLess) {
		c.old = firstOld()
	} else if !isSuspect && mayDoLess {
		switch old, _ := b.run(ctx, s); {
		case hasVerdict(old.Outcome):
			c.old = []sample{old}
		case old.isUnjudged():
			r.Verdicts = append(r.Verdicts, habitsNotCompared)
		}
	}
	b.collect(ctx, s, c)
	b.noteHabits(c)
	if c.metOtherFault(c.own[0]) {
		r.Verdicts = append(r.Verdicts, harmNotCompared)
	}

	isInterruptedProof := ctx.Err() != nil && len(c.old) > 0
	for _, v := range c.greaterHarms(c.own[0]) {
		excuse, _ := c.excuse(v)
		switch {
		case excuse != "" && excuse != rank.Undecided, c.skipped != "":
		case c.undecided != "" && !isInterruptedProof:
			r.Verdicts = append(r.Verdicts, record.Verdict{
				Check: v.Check, Outcome: record.Skipped, Rule: rule.Untested,
				Evidence: "whether it does more harm than before. " + c.undecided,
			})
		default:
			r.Verdicts = rank.Verdicts(append(r.Verdicts, v))
		}
	}

	for i, v := range r.Verdicts {
		if v.Outcome == record.Failed && !v.Known && v.Trial == r.Schedule {
			r.Verdicts[i] = b.mark(c, v)
		}
	}
	return c.old
}

func hasNote(r *harness.Result, note record.Verdict) bool {
	return slices.ContainsFunc(r.Verdicts, func(v record.Verdict) bool { return v.Evidence == note.Evidence })
}

var harmNotCompared = record.Verdict{
	Check: rule.Recovery, Outcome: record.Skipped, Rule: rule.Untested,
	Evidence: "whether EndWatch does more harm than before, since a watch requires a leader in only one of the builds",
}

var habitsNotCompared = record.Verdict{
	Check: rule.OwnKeys, Outcome: record.Skipped, Rule: rule.Untested,
	Evidence: "whether it has dropped a leased key or a watch, since the old build was not judged",
}

// mark returns the failure v with its status relative to the baseline, and a note that explains the status.
func (b *Build) mark(c *comparison, v record.Verdict) record.Verdict {
	v.Baseline, v.BaselineNote = c.status(v)
	v.Known = v.Baseline != rank.New
	switch where := b.provenIn(problemOf(v)); {
	case c.needs == fullProof, c.skipped != "", v.Baseline == rank.Old:
	case !v.Known && where != "":
		v.BaselineNote += fmt.Sprintf(" In %s, it ran %s without it.", where, times(fullProof.oldRuns))
	case !v.Known, v.Baseline == rank.Doubtful:
		v.BaselineNote += rank.LessCertain + rank.LessCertainReason + "."
	}
	if !v.Known && b.mismatch != "" {
		v.BaselineNote += "\n" + b.mismatch
	}
	return v
}

// ExtendCommands appends --against to the commands that repeat a result, if the failure would not occur without the comparison.
func (b *Build) ExtendCommands(r *harness.Result) {
	flag := " " + shell.Line("--against", b.Name)
	hasGreaterHarm, failsAlone := false, false
	for i, v := range r.Verdicts {
		isNew := v.Outcome == record.Failed && !v.Known
		switch {
		case rule.NeedsOldBuild(v.Rule) && v.Again != "":
			r.Verdicts[i].Again += flag
		case rule.NeedsOldBuild(v.Rule):
			hasGreaterHarm = true
		case isNew && v.Again == "" && rule.IsLate(v.Rule):
			failsAlone = true
		}
	}
	if hasGreaterHarm && !failsAlone {
		r.Again += flag
	}
}
