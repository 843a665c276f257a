package harness

import (
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

// baseline is what a client does on some clusters without a fault. Trials on such clusters are judged against it.
type baseline struct {
	clusters []Spec
	// aborted is the result of a run that ended early. If it is not nil, the fields below are incomplete.
	aborted *Result

	lesson *lesson
	// control is the result of a trial without a fault.
	control *Result
	// unchecked has the items that only some of the runs had, and unsteadySites counts such kinds of request.
	unchecked     []trial.Item
	unsteadySites int
}

// measureBaseline makes two healthy runs, and a trial without a fault. The names of their logs begin with prefix.
func (s *series) measureBaseline(clusters []Spec, prefix string) *baseline {
	b := &baseline{clusters: clusters}
	noFault := Scenario{Clusters: clusters, Body: func(w *World) { w.StartManager() }}

	var lessons [2]lesson
	var results [2]*Result
	s.forEach(len(lessons), func(i int) {
		results[i] = s.run(noFault, fmt.Sprintf("%shealthy-%d", prefix, i+1), &trialRun{healthy: true, lesson: &lessons[i]})
	})
	if s.candidate.isJob() {
		b.learnJob(lessons, results)
		return b
	}

	for i, r := range results {
		if lessons[i].setup == nil {
			b.aborted = r
			return b
		}
	}
	b.keepCommon(lessons[0], lessons[1])

	b.control = s.run(noFault, prefix+"control", &trialRun{lesson: b.lesson})
	if endedEarly(b.control) {
		b.aborted = b.control
		return b
	}
	b.dropUnreached()

	if len(b.lesson.baseline.Least) == 0 && !s.candidate.hasCheck() {
		const why = "the client has nothing that a trial could require, such as a watch, a leased key or a probe"
		b.aborted = s.notJudged(run.SkipError(why))
		return b
	}
	b.aborted = s.runQuietControl(clusters, prefix+"quiet", b.lesson)

	return b
}

// endedEarly reports whether a trial without a fault has not shown what the client reaches.
func endedEarly(control *Result) bool {
	if control.Outcome == record.NotJudged || trialOf(control).From == 0 {
		return true
	}

	return slices.Contains(control.FailedOracles(), run.NoCrash.String())
}

// keepCommon keeps what both healthy runs have shown.
func (b *baseline) keepCommon(first, second lesson) {
	b.lesson = &lesson{
		setup:    first.setup,
		baseline: trial.Common(first.baseline, second.baseline),
		startup:  min(first.startup, second.startup),
		length:   max(first.length, second.length),
	}
	for _, site := range first.sites {
		if slices.Contains(second.sites, site) {
			b.lesson.sites = append(b.lesson.sites, site)
		}
	}

	b.unsteadySites = max(len(first.sites), len(second.sites)) - len(b.lesson.sites)
	b.unchecked = trial.UnsteadyViews(first.baseline, second.baseline)
}

// dropUnreached drops as few items as it takes for the control trial to pass, starting with those that it lacked last.
func (b *baseline) dropUnreached() {
	var dropped []trial.Item
	isDropped := func(g trial.Gap) bool { return slices.Contains(dropped, g.Item) }

	t := b.control.Record.Trial
	for _, sample := range slices.Backward(t.Samples) {
		if _, recovered := t.Recovery(b.control.Record.ManagerClose, isDropped); recovered {
			break
		}
		for _, g := range slices.DeleteFunc(t.Gaps(sample.State), isDropped) {
			dropped = append(dropped, g.Item)
		}
	}

	b.lesson.baseline = b.lesson.baseline.Without(func(i trial.Item) bool { return slices.Contains(dropped, i) })
	b.unchecked = append(b.unchecked, dropped...)
}

// checkFailures returns the failures of the user's check without a fault.
func (b *baseline) checkFailures() []record.Verdict {
	return slices.DeleteFunc(b.control.Failed(), func(v record.Verdict) bool { return v.Rule != rule.Check })
}

func (b *baseline) checkFails() bool { return len(b.checkFailures()) > 0 }

// steps returns the schedule of each possible trial without its clusters, the most promising first.
func (b *baseline) steps() []string {
	if job := b.lesson.job; job != nil {
		return stepsOf(job.Plan())
	}

	hasRival := slices.ContainsFunc(b.lesson.sites, func(site trial.Site) bool { return site.Manager > 1 })
	return stepsOf(trial.Plan(b.lesson.sites, b.lesson.baseline, hasRival))
}

func stepsOf(trials []trial.Trial) (steps []string) {
	for _, t := range trials {
		when := "running"
		if t.Startup {
			when = "startup"
		}
		steps = append(steps, fmt.Sprintf("trial %s; %s", when, t.Fault))
	}

	return steps
}
