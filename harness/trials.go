package harness

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/rule"
	"github.com/stormwatch/stormwatch/harness/internal/run"
	"github.com/stormwatch/stormwatch/harness/internal/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

// series makes the runs of a scenario with trials, see [Scenario.Trial] and [Scenario.Trials].
type series struct {
	ctx       context.Context
	engine    Engine
	scenario  Scenario
	candidate Candidate
	options   Options

	lesson    *lesson
	skipCheck bool
	tally     tally
}

// defaultTrials is how many trials a separate process gets at most.
const defaultTrials = 40

// execute learns from two healthy runs and from a trial without a fault, and then runs the trials.
func (s *series) execute() *Result {
	kind := s.candidate.kind()
	if kind.Separate && !(kind.Supervised && kind.OnWire) {
		return s.result(run.SkipError("trials need a program that Stormwatch starts, and that talks to etcd itself"))
	}
	if s.scenario.Trials != nil { // a program gets the clusters that it names, and one is enough for any other client
		s.scenario.Clusters = slices.DeleteFunc(slices.Clone(s.scenario.Clusters), func(c Spec) bool {
			return c != s.scenario.Clusters[0] && !slices.Contains(s.candidate.Told(), c.Name)
		})
	}
	if spoiled := s.learn(); spoiled != nil {
		return spoiled
	}
	if spoiled := s.runControl(); spoiled != nil {
		return spoiled
	}
	if aborted := s.runQuietControl(s.scenario.Clusters, "quiet", s.lesson); aborted != nil {
		return aborted
	}
	if s.scenario.Trials == nil {
		s.tally.add("", s.runTrial(s.scenario, "trial"))
		return s.result(s.interruption())
	}
	planned := s.plan()
	results := make([]*Result, len(planned))
	s.forEach(len(planned), func(i int) {
		one, err := s.scenario.Trials(planned[i])
		if results[i] = s.result(err); err == nil {
			results[i] = s.runTrial(one, fmt.Sprintf("trial-%d", i+1))
		}
	})
	for i, r := range results {
		s.tally.add(planned[i], r)
	}
	return s.result(s.interruption())
}

// interruption returns an error if the caller has interrupted the series.
func (s *series) interruption() error {
	if err := s.ctx.Err(); err != nil {
		return fmt.Errorf("interrupted: %w", err)
	}
	return nil
}

// run makes one run, whose logs are named after the scenario and part.
func (s *series) run(one Scenario, part string, t *trialRun) *Result {
	if err := s.interruption(); err != nil {
		return s.result(err)
	}
	one.Name, one.Trial, one.Trials, one.trial = s.scenario.Name+"-"+part, false, nil, t
	one.SkipUntested = false
	r := Execute(s.ctx, s.engine, one, s.candidate, s.options)
	r.Scenario = s.scenario.Name
	return r
}

// withoutFault returns the scenario of a run in which nothing happens.
func (s *series) withoutFault() Scenario {
	return Scenario{Clusters: s.scenario.Clusters, Body: func(w *World) { w.StartManager() }}
}

// learn makes the healthy runs, and keeps what both have shown. It returns the result of one that ended early, and otherwise nil.
func (s *series) learn() (spoiled *Result) {
	var lessons [2]lesson
	var results [2]*Result
	s.forEach(len(lessons), func(i int) {
		results[i] = s.run(s.withoutFault(), fmt.Sprintf("healthy-%d", i+1), &trialRun{healthy: true, lesson: &lessons[i]})
	})
	for i, r := range results {
		if lessons[i].setup == nil {
			return r
		}
	}
	a, b := lessons[0], lessons[1]
	s.lesson = &lesson{
		setup: a.setup, baseline: trial.Common(a.baseline, b.baseline), startup: min(a.startup, b.startup), length: max(a.length, b.length),
		sites: slices.DeleteFunc(slices.Clone(a.sites), func(site trial.Site) bool { return !slices.Contains(b.sites, site) }),
	}
	s.tally.unsteady = max(len(a.sites), len(b.sites)) - len(s.lesson.sites)
	for _, view := range trial.UnsteadyViews(a.baseline, b.baseline) {
		s.tally.addUnchecked(view)
	}
	return nil
}

// runControl runs a trial without a fault, and drops whatever that does not reach. It returns its result if it ended early.
func (s *series) runControl() (spoiled *Result) {
	r := s.run(s.withoutFault(), "control", &trialRun{lesson: s.lesson})
	t := r.Record.Trial
	if r.Outcome == record.NotJudged || t == nil || t.From == 0 || slices.Contains(r.FailedOracles(), run.NoCrash.String()) {
		return r
	}
	var dropped []trial.Item
	isDropped := func(g trial.Gap) bool { return slices.Contains(dropped, g.Item) }
	for _, sample := range slices.Backward(t.Samples) { // as few as it takes, starting with those that were missing last
		if _, recovered := t.Recovery(r.Record.ManagerClose, isDropped); recovered {
			break
		}
		for _, g := range slices.DeleteFunc(t.Gaps(sample.State), isDropped) {
			dropped = append(dropped, g.Item)
		}
	}
	s.lesson.baseline = s.lesson.baseline.Without(func(i trial.Item) bool { return slices.Contains(dropped, i) })
	s.skipCheck = s.tally.addControl(r, dropped)
	if len(s.lesson.baseline.Least) == 0 && !s.candidate.hasCheck() {
		return s.result(run.SkipError("the client has nothing that a trial could require, such as a watch, a leased key or a probe"))
	}
	return nil
}

// plan returns the schedules of the trials to run.
func (s *series) plan() (schedules []string) {
	rival := slices.ContainsFunc(s.lesson.sites, func(site trial.Site) bool { return site.Manager > 1 })
	all, most := trial.Plan(s.lesson.sites, s.lesson.baseline, rival), s.options.Trials
	if most == 0 && s.candidate.kind().Separate {
		most = defaultTrials
	}
	if most > 0 && most < len(all) {
		all, s.tally.omitted = all[:most], len(all)-most
	}
	var clusters strings.Builder
	for _, c := range s.scenario.Clusters {
		if len(s.scenario.Clusters) > 1 {
			fmt.Fprintf(&clusters, "cluster %s %d; ", c.Name, c.Members)
		}
	}
	for _, t := range all {
		when := "running"
		if t.Startup {
			when = "startup"
		}
		schedules = append(schedules, fmt.Sprintf("%strial %s; %s", &clusters, when, t.Fault))
	}
	return schedules
}

// runTrial runs a trial. If it fails, it runs it again, and the failure counts only if it repeats.
func (s *series) runTrial(one Scenario, part string) *Result {
	first := s.run(one, part, &trialRun{lesson: s.lesson, skipCheck: s.skipCheck})
	if first.Outcome != record.Failed {
		return first
	}
	second := s.run(one, part+"-again", &trialRun{lesson: s.lesson, skipCheck: s.skipCheck, repeat: true})
	switch {
	case confirms(first, second):
	case confirms(second, first):
		return first
	default:
		second.Outcome, second.Cause = record.NotAsked, "it failed once, and not again: "+first.Failed()[0].Evidence
	}
	return second
}

// confirms reports whether one run of a trial has the failure that another would be reported for.
func confirms(one, other *Result) bool {
	if one.Outcome != record.Failed || other.Outcome != record.Failed {
		return false
	}
	reported := other.Failed()[0]
	if reported.Rule == rule.NotBack || reported.Rule == rule.Excess {
		item := other.Record.Trial.LastGaps()[0].Item
		return slices.ContainsFunc(one.Record.Trial.LastGaps(), func(g trial.Gap) bool { return g.Item == item })
	}
	return slices.ContainsFunc(one.Failed(), func(v record.Verdict) bool { return v.Oracle == reported.Oracle && v.Rule == reported.Rule })
}

// In real time, a few trials start at once. One that takes long mostly waits, so it gives its place to the next, up to a limit.
const (
	trialsAtOnce    = 4
	maxTrialsAtOnce = 12
	longTrial       = 15 * time.Second
)

// forEach calls f for 0 to n-1. A process can run only one virtual world at a time.
func (s *series) forEach(n int, f func(i int)) {
	if s.engine.Timing().Slack == 0 {
		for i := range n {
			f(i)
		}
		return
	}
	busy, running := make(chan struct{}, trialsAtOnce), make(chan struct{}, maxTrialsAtOnce)
	var all sync.WaitGroup
	for i := range n {
		running <- struct{}{}
		busy <- struct{}{}
		all.Go(func() {
			release := sync.OnceFunc(func() { <-busy })
			timer := time.AfterFunc(longTrial, release)
			defer func() { timer.Stop(); release(); <-running }()
			f(i)
		})
	}
	all.Wait()
}

// result returns the result of the whole series, which is not judged if cause is not nil.
func (s *series) result(cause error) *Result {
	r := Result{Scenario: s.scenario.Name, Engine: s.engine.Name(), Manager: s.candidate.Name, Seed: s.options.Seed, Again: s.options.Again}
	if w, err := s.candidate.workload(s.options.Workload); err == nil {
		r.Workload = w.Name
	}
	if cause != nil {
		return NotJudged(r, cause)
	}
	return s.tally.result(r)
}
