package trials

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file executes all the runs of a scenario that consists of trials; see Trial and Trials in harness.Scenario. Begin reading at
// [ExecuteSeries].
//
//	baseline ──► plan ──► each trial ──► confirmation, if it failed ──► tally
//	                          ▲                                           │
//	                          └──────── not judged: fewer at once ────────┘
//
// A second batch then takes the same path. It has the follow-up trials, which inject a second fault while the client recovers from the
// first.

type series struct {
	SeriesConfig
	ctx context.Context

	atOnce   int
	baseline *baseline
	// largeBaseline returns the baseline for confirmations. The first call measures it.
	largeBaseline func() *baseline
	// steps has the schedule of each trial, without its clusters. If the scenario is itself a trial, it has one empty entry.
	steps []string
	// batchStart is the index of the first trial of the current batch.
	batchStart int
	// lastCrash is the index of the last trial that crashed an earlier harness process.
	lastCrash int
	// firstAttempts holds the result of each trial's first attempt. If that attempt failed, a later round repeats only its confirmation.
	firstAttempts []*Result
	pace          pace
	// isStopped is set once a failure has ended the series; see the host's StopsAt.
	isStopped atomic.Bool

	mu    sync.Mutex // guards tally while trials run
	tally tally
}

const (
	// defaultTrials is the default limit on the number of trials for a client that runs as a separate process.
	defaultTrials = 40
	// maxUnjudgedAlone is how many trials may end without a verdict in the last round, which runs them one at a time, before the series
	// gives up.
	maxUnjudgedAlone = 3
)

// errUnfinished is the Cause in the placeholder result of a trial that has not finished yet.
var errUnfinished = errors.New("the run ended before this trial had a result")

// ExecuteSeries makes all runs of a series, and returns their joint result.
func ExecuteSeries(ctx context.Context, c SeriesConfig) *Result {
	s := &series{SeriesConfig: c, ctx: ctx, atOnce: 1}
	// A process can execute only one run in virtual time at once. The same holds for Go code with StartsOnce, which may keep its state in
	// package variables.
	if !c.Virtual && !c.Kind.StartsOnce {
		s.atOnce = c.Host.Workers
	}

	return s.execute()
}

// isSingle reports whether the scenario is itself a trial.
func (s *series) isSingle() bool { return s.Trials == nil }

// execute makes all runs, and returns their joint result.
func (s *series) execute() *Result {
	kind := s.Kind
	observable := kind.Supervised && kind.OnWire
	if kind.Separate && !observable {
		return s.NotJudged(runstate.SkipError("trials need a program that Stormwatch starts, and that talks to etcd itself"))
	}

	s.tally.checkPassesAlone = s.checkWithoutJob()
	s.baseline = s.measureBaseline(s.clusters(), "")
	if s.baseline.aborted != nil {
		return s.baseline.aborted
	}

	s.plan()
	for _, v := range s.baseline.checkFailures() {
		s.announce("has failed: %s", rank.Headline(v.Evidence))
	}
	stopProgress := s.showProgress()
	s.runTrials()
	stopProgress()

	if !s.isSingle() && !s.isStopped.Load() {
		s.planFollowUps()
		s.runTrials()
	}

	isStopped := s.isStopped.Load()
	if isStopped {
		s.tally.trials = slices.DeleteFunc(s.tally.trials, func(r *Result) bool { return r.Cause == errUnfinished.Error() })
	}
	r := s.tally.result()
	if isStopped {
		r.addNote("because of --first, no further trial began after the first new failure")
	}
	if err := s.interruption(); err != nil && r.Outcome == record.NotJudged {
		r.Cause = err.Error()
	}

	return r
}

// clusters returns the clusters on which the trials run: the scenario's first cluster, and any others that a program's command names. A
// single trial keeps all of its clusters.
func (s *series) clusters() []engine.Spec {
	if s.isSingle() {
		return s.Scenario.Clusters
	}

	var clusters []engine.Spec
	for i, c := range s.Scenario.Clusters {
		if i == 0 || slices.Contains(s.NamedClusters, c.Name) {
			clusters = append(clusters, c)
		}
	}

	return clusters
}

// plan chooses the first batch of trials.
func (s *series) plan() {
	s.tally.baseline = s.baseline
	steps := []string{""}
	if !s.isSingle() {
		steps = s.baseline.steps()
	}

	s.addBatch(steps)
}

// addBatch adds a placeholder result to the tally for each new trial, up to the limit on the number of trials.
func (s *series) addBatch(steps []string) {
	s.batchStart = len(s.steps)
	s.steps = append(s.steps, steps...)

	limit := s.MaxTrials
	if limit == 0 && s.Kind.Separate {
		limit = defaultTrials
	}
	if limit > 0 && limit < len(s.steps) {
		s.tally.omitted += len(s.steps) - limit
		s.steps = s.steps[:limit]
	}

	for _, step := range s.steps[s.batchStart:] {
		r := s.NotJudged(errUnfinished)
		r.Schedule = trialSchedule(s.baseline.clusters, step)
		s.tally.trials = append(s.tally.trials, r)
		s.firstAttempts = append(s.firstAttempts, nil)
		s.enterCrash(len(s.tally.trials) - 1)
	}
	s.checkpoint()
}

// enterCrash marks trial i as failed if it crashed an earlier harness process. Such a failure is not confirmed by another run.
func (s *series) enterCrash(i int) {
	for _, clusters := range [][]engine.Spec{s.baseline.clusters, enlarge(s.baseline.clusters)} {
		schedule := trialSchedule(clusters, s.steps[i])
		if v, crashed := s.Host.Crashes[schedule]; crashed {
			s.enter(i, &Result{Outcome: record.Failed, Verdicts: []record.Verdict{v}, Record: record.Empty(), Schedule: schedule})
			s.lastCrash = i
		}
	}
}

// trialSchedule returns step with the declarations of the clusters in front, unless they are the default. It returns "" if step is empty.
func trialSchedule(clusters []engine.Spec, step string) string {
	isDefault := slices.Equal(clusters, []engine.Spec{{Name: "alpha", Members: 1}})
	if step == "" || isDefault {
		return step
	}

	var text strings.Builder
	for _, c := range clusters {
		fmt.Fprintf(&text, "cluster %s %d; ", c.Name, c.Members)
	}

	return text.String() + step
}

// runTrials runs the current batch. A busy machine can leave trials without a verdict, so it repeats those with half the parallelism, and
// then one at a time.
func (s *series) runTrials() {
	atOnce := s.atOnce
	defer func() { s.atOnce = atOnce }()

	s.runRound(len(s.steps))

	s.atOnce = max(s.atOnce/2, 1)
	s.announceRepeat()
	s.runRound(len(s.steps))

	s.atOnce = 1
	s.announceRepeat()
	s.runRound(maxUnjudgedAlone)
}

// pending returns the indexes of the batch's trials that still have to run.
func (s *series) pending() (indexes []int) {
	for i, r := range s.tally.trials[s.batchStart:] {
		invalid := r.Usage && s.isSingle()
		if r.Outcome == record.NotJudged && !invalid {
			indexes = append(indexes, s.batchStart+i)
		}
	}

	return indexes
}

// runRound runs each pending trial, until maxUnjudged of them have got no verdict.
func (s *series) runRound(maxUnjudged int) {
	// Measure the baseline for confirmations again in each round, since a busy machine may have spoiled the previous measurement.
	s.largeBaseline = sync.OnceValue(func() *baseline { return s.measureBaseline(enlarge(s.baseline.clusters), "confirm-") })

	var unjudged atomic.Int64
	pending := s.pending()
	// Start with the trials after the last crash. Otherwise each further crash would discard the results of the earlier trials again.
	untried, _ := slices.BinarySearch(pending, s.lastCrash)
	pending = slices.Concat(pending[untried:], pending[:untried])
	s.forEach(len(pending), func(i int) {
		if s.ctx.Err() != nil || s.isStopped.Load() || unjudged.Load() >= int64(maxUnjudged) {
			return
		}

		r := s.pace.measure(func() *Result { return s.runTrial(pending[i]) })
		if r.Outcome == record.NotJudged {
			unjudged.Add(1)
		}
		s.setResult(pending[i], r)
	})
}

// runTrial runs trial i, and confirms its failure.
func (s *series) runTrial(i int) *Result {
	a := attempt{scenario: s.Scenario, step: s.steps[i], name: "trial", baseline: s.baseline}
	if !s.isSingle() {
		a.name = fmt.Sprintf("trial-%d", i+1)

		var err error
		a.scenario, err = s.Trials(a.schedule())
		if err != nil {
			r := s.NotJudged(err)
			r.Schedule = a.schedule()
			return r
		}
	}

	first := s.firstAttempts[i]
	if first == nil || first.Outcome != record.Failed {
		first = s.runAttempt(a)
		s.firstAttempts[i] = first
	}
	if first.Outcome != record.Failed {
		return first
	}

	return s.confirm(a, first)
}

// attempt is one run of a trial.
type attempt struct {
	scenario Scenario
	step     string
	name     string // names the attempt's logs
	baseline *baseline
	repeat   bool // the same trial has just failed
}

func (a attempt) schedule() string { return trialSchedule(a.baseline.clusters, a.step) }

func (s *series) runAttempt(a attempt) *Result {
	t := &Run{Profile: a.baseline.profile, SkipCheck: a.baseline.checkFails(), Repeat: a.repeat}
	t.MayStopEarly = s.hasSecondRunFailure
	if s.atOnce == 1 && s.Host.TrialBegan != nil {
		s.Host.TrialBegan(a.schedule())
	}
	again := *t
	r := s.run(a.scenario, a.name, t)
	if a.baseline.job == nil {
		if again.Profile = a.baseline.correctedProfile(r, s.Virtual); again.Profile != nil {
			r = s.run(a.scenario, a.name+"-corrected", &again)
		}
	}
	r.Schedule = a.schedule()

	hit := trialOf(r)
	if r.Outcome == record.Skipped && hit.Untested != "" {
		r.Cause = hit.Untested
	}
	if isMiss(r) {
		if other, ok := s.byPosition(a); ok {
			return s.runAttempt(other)
		}
	}
	if isMiss(r) && r.Stalled != nil { // without the scheduling delay, the request might have been sent
		r.withdraw(record.NotJudged, fmt.Sprintf("%s (%v)", r.Cause, r.Stalled))
	}

	return r
}

// trialOf returns the trial's record, or an empty one if the trial did not start.
func trialOf(r *Result) *trial.Record {
	if r.Record.Trial == nil {
		return &trial.Record{}
	}

	return r.Record.Trial
}

// isMiss reports whether a trial tested nothing, although its fault could affect the client in production. Usually the targeted request was
// never sent.
func isMiss(r *Result) bool {
	hit := trialOf(r)
	if hit.Untested == trial.NoOtherKey || hit.Exits > 0 {
		return false
	}

	return r.Outcome == record.Skipped
}

// run makes one run, whose logs are named after the scenario and part.
func (s *series) run(one Scenario, part string, t *Run) *Result {
	if err := s.interruption(); err != nil {
		return s.NotJudged(err)
	}

	r := one.Run(part, one.Clusters, t)
	s.Host.RunEnded()

	return r
}

// setResult enters the result of trial i, and announces a failure.
func (s *series) setResult(i int, r *Result) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.enter(i, r)
	s.checkpoint()

	if r.Outcome == record.Failed && !s.isSingle() {
		s.announce("has failed: %s (try '%s')", rank.Headline(r.Failed()[0].Evidence), r.Schedule)
	}
}

// enter stores the result of trial i in the tally, and stops the series if the host wants that after such a failure.
func (s *series) enter(i int, r *Result) {
	s.tally.set(i, r)

	isReported := r.Outcome == record.Failed && !stoppedEarly(r) && !s.isSingle()
	if isReported && s.Host.StopsAt != nil && slices.ContainsFunc(r.Failed(), s.Host.StopsAt) {
		s.isStopped.Store(true)
	}
}

func (s *series) checkpoint() {
	if !s.isSingle() {
		s.Host.Checkpoint(s.tally.result())
	}
}

func (s *series) announceRepeat() {
	pending := s.pending()
	if len(pending) == 0 || s.ctx.Err() != nil || s.isStopped.Load() {
		return
	}

	cause := rank.Headline(s.tally.trials[pending[0]].Cause)
	s.announce("repeats %d of its trials, %d at a time: %s", len(pending), min(s.atOnce, len(pending)), cause)
}

// announce logs a line for a user who is waiting.
func (s *series) announce(format string, args ...any) {
	if s.Log != nil {
		s.Log.Named(runstate.ProgressLogger).Info(fmt.Sprintf(format, args...))
	}
}

// interruption returns an error if the caller has interrupted the series.
func (s *series) interruption() error {
	if err := s.ctx.Err(); err != nil {
		return fmt.Errorf("interrupted: %w", err)
	}

	return nil
}

// planFollowUps adds the follow-up trials as a second batch, and notes in the tally which faults get none because the client did not
// recover. It considers only first attempts. A recovery that needed three members is of no use, since follow-up trials start with one
// member.
func (s *series) planFollowUps() {
	var recoveries []trial.Recovered
	for i, first := range s.firstAttempts {
		r := cmp.Or(first, s.tally.trials[i]) // a trial that crashed an earlier process has no first attempt here
		_, fault, _ := strings.Cut(s.steps[i], "; ")
		name, _, _ := strings.Cut(fault, "(")

		recovered := trialOf(r).Recovered
		switch {
		case r.Outcome == record.NotJudged:
		case recovered != nil:
			recoveries = append(recoveries, *recovered)
		case r.Outcome == record.Failed && slices.Contains(trial.FirstFaults, name):
			s.tally.unrecovered = append(s.tally.unrecovered, fault)
		}
	}

	s.addBatch(stepsOf(trial.FollowUps(recoveries, s.baseline.profile.Sites)))
}
