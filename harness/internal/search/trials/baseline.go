package trials

import (
	"fmt"
	"slices"
	"sync"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

// baseline is what a client does on some clusters without a fault. Trials on such clusters are judged against it.
type baseline struct {
	clusters []engine.Spec
	// aborted is the result of a run that kept the baseline from being measured. If it is not nil, the fields below are incomplete.
	aborted *Result

	profile *Profile
	// lasting returns what the client does in a long run without a fault. The first call measures it.
	lasting func() (_ Profile, isMeasured bool)
	// job is nil unless the client is a job.
	job *trial.JobPlan
	// control is the result of a trial without a fault.
	control *Result
	// unchecked holds the items that trials cannot require, because only some of the runs without a fault had them. unsteadySites counts
	// the kinds of request that only one healthy run made.
	unchecked     []trial.Item
	unsteadySites int
}

// measureBaseline makes two healthy runs, and a trial without a fault. The names of their logs begin with prefix.
func (s *series) measureBaseline(clusters []engine.Spec, prefix string) *baseline {
	b := &baseline{clusters: clusters}
	noFault := Scenario{Clusters: clusters, Run: s.RunWithoutFault}

	var profiles [2]Profile
	var results [2]*Result
	s.forEach(len(profiles), func(i int) {
		results[i] = s.run(noFault, fmt.Sprintf("%shealthy-%d", prefix, i+1), &Run{Healthy: true, Profile: &profiles[i]})
	})
	if s.Kind.Exec.Job {
		b.learnJob(profiles, results)
		return b
	}

	for i, r := range results {
		if profiles[i].Setup == nil {
			b.aborted = r
			return b
		}
	}
	b.keepCommon(profiles[0], profiles[1])
	b.lasting = sync.OnceValues(func() (Profile, bool) { return s.measureLasting(b, prefix) })

	b.control = s.run(noFault, prefix+"control", &Run{Profile: b.profile})
	if endedEarly(b.control) {
		b.aborted = b.control
		return b
	}
	b.dropUnreached()

	if len(b.profile.Baseline.Least) == 0 && !s.HasCheck {
		const why = "the client has nothing that a trial could require, such as a watch, a leased key or a probe"
		b.aborted = s.NotJudged(runstate.SkipError(why))
		return b
	}
	b.aborted = s.runQuietControl(clusters, prefix+"quiet", b.profile)

	return b
}

// endedEarly reports whether the control trial, which has no fault, ended before it could show which state the client reaches.
func endedEarly(control *Result) bool {
	if control.Outcome == record.NotJudged || trialOf(control).From == 0 {
		return true
	}

	// A busy loop is no reason to stop, because the harness slows the loop down and the run goes on.
	crashed := func(v record.Verdict) bool { return v.Check == runstate.NoCrash.String() && v.Rule != rule.BusyLoop }
	return slices.ContainsFunc(control.Failed(), crashed)
}

// keepCommon sets the profile to what both healthy runs have in common.
func (b *baseline) keepCommon(first, second Profile) {
	b.profile = &Profile{
		Setup:    first.Setup,
		Baseline: trial.Common(first.Baseline, second.Baseline),
		Startup:  min(first.Startup, second.Startup),
		Length:   max(first.Length, second.Length),
	}
	for _, site := range first.Sites {
		if slices.Contains(second.Sites, site) {
			b.profile.Sites = append(b.profile.Sites, site)
		}
	}

	b.unsteadySites = max(len(first.Sites), len(second.Sites)) - len(b.profile.Sites)
	b.unchecked = trial.UnsteadyViews(first.Baseline, second.Baseline)
}

// dropUnreached removes from the baseline the items that the client did not reach even in the control trial, which has no fault. It goes
// backwards through the samples, and stops as soon as that trial would pass.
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

	b.profile.Baseline = b.profile.Baseline.Without(func(i trial.Item) bool { return slices.Contains(dropped, i) })
	b.unchecked = append(b.unchecked, dropped...)
}

// checkFailures returns the failures of the user's check in the control trial, which has no fault.
func (b *baseline) checkFailures() []record.Verdict {
	return slices.DeleteFunc(b.control.Failed(), func(v record.Verdict) bool { return v.Rule != rule.Check })
}

func (b *baseline) checkFails() bool { return len(b.checkFailures()) > 0 }

// steps returns the schedule of each possible trial without its clusters, the most promising first.
func (b *baseline) steps() []string {
	if b.job != nil {
		return stepsOf(b.job.Trials)
	}

	hasRival := slices.ContainsFunc(b.profile.Sites, func(site trial.Site) bool { return site.Manager > 1 })
	return stepsOf(trial.Plan(b.profile.Sites, b.profile.Baseline, hasRival))
}

func stepsOf(plan []trial.Trial) (steps []string) {
	for _, t := range plan {
		when := "running"
		if t.Startup {
			when = "startup"
		}
		steps = append(steps, fmt.Sprintf("trial %s; %s", when, t.Fault))
	}

	return steps
}

// runQuietControl is a control experiment: does the user's --probe pass with no writes and no faults? It returns the result of that run if
// it was not judged, and otherwise nil.
func (s *series) runQuietControl(clusters []engine.Spec, part string, profile *Profile) *Result {
	probes := profile.Baseline.Least[ProbeItem]
	if probes == 0 {
		return nil
	}

	onlyProbes := *profile
	onlyProbes.Baseline = trial.Baseline{Least: trial.State{ProbeItem: probes}}
	quiet := Scenario{Clusters: clusters, Run: s.RunQuiet}

	r := s.run(quiet, part, &Run{Profile: &onlyProbes, SkipCheck: true})
	if r.Outcome == record.NotJudged {
		return r
	}

	profile.AllowsQuiet = r.Outcome == record.Passed
	return nil
}
