package trials

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

// checkWithoutJob reports whether the user's check passes even if the job has not run. It must precede all other runs, since they may leave
// files behind that affect the check. It ignores errors, which the healthy runs will report.
func (s *series) checkWithoutJob() (passes bool) {
	if !s.Kind.Exec.Job || !s.HasCheck {
		return false
	}

	var profile Profile
	noFault := Scenario{Clusters: s.clusters(), Run: s.RunWithoutFault}
	s.run(noFault, "without-job", &Run{Healthy: true, WithoutJob: true, Profile: &profile})
	return profile.CheckPassesAlone
}

// learnJob completes a baseline from the healthy runs of a job. A job needs no separate control trial, because its healthy runs are judged
// in the same way as a trial.
func (b *baseline) learnJob(profiles [2]Profile, results [2]*Result) {
	for _, r := range results {
		// After a scheduling delay, the job's own timeouts may have expired, so its failure is not the user's mistake.
		if r.Usage && r.Stalled != nil {
			r.Usage = false
			r.Cause = fmt.Sprintf("%v; meanwhile %s", r.Stalled, r.Cause)
		}
		if r.Outcome != record.Passed {
			b.aborted = r
			return
		}
	}

	first := profiles[0]
	second := profiles[1]

	b.control = results[0]
	b.job = trial.PlanJob(*first.Job, *second.Job)
	b.profile = &Profile{
		Sites:    b.job.Sites,
		Length:   max(first.Length, second.Length),
		Writes:   max(first.Writes, second.Writes),
		Survived: slices.Concat(first.Survived, second.Survived),
	}
}

// byPosition returns a variant of a job's attempt that selects the request by its position, such as the third Put, instead of by its key.
// It is the fallback if the key never appears: the two healthy runs may have used the same key by chance, such as one that contains the
// time of day.
func (s *series) byPosition(a attempt) (_ attempt, ok bool) {
	i := slices.Index(s.steps, a.step)
	if s.baseline.job == nil || s.isSingle() || i < 0 {
		return a, false
	}

	planned := s.baseline.job.Trials[i]
	if planned.ByPosition == "" {
		return a, false
	}

	var err error
	a.name += "-by-position"
	a.step = strings.Replace(a.step, planned.Fault, planned.ByPosition, 1)
	a.scenario, err = s.Trials(a.schedule())
	return a, err == nil
}

// hasSecondRunFailure reports whether a trial has failed as "second run", and that was confirmed.
func (s *series) hasSecondRunFailure() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return slices.ContainsFunc(s.tally.with(record.Failed), func(r *Result) bool {
		return r.hasFailed(runstate.SecondRun)
	})
}

func stoppedEarly(r *Result) bool {
	job := trialOf(r).Job
	return job != nil && job.StoppedEarly
}

// jobNotes returns notes on what the trials of a job did not test, and on how often the job needed a rerun or a lease revocation to get
// past a fault.
func (t *tally) jobNotes() []string {
	if t.baseline.job == nil {
		return nil
	}

	notes := t.untriedNotes()
	failing := "the job failed in its reruns too, although your check passed,"
	if !trialOf(t.baseline.control).Job.Checked {
		failing = "the job failed in its second run too"
		notes = append(notes, "looked only for hangs and crashes: add --check to test that the job has done its work")
	}

	add := func(what string, applies func(*trial.JobRecord) bool) {
		passes := slices.DeleteFunc(t.with(record.Passed), func(r *Result) bool { return !applies(trialOf(r).Job) })
		if len(passes) > 0 {
			notes = append(notes, fmt.Sprintf("%s in %s, first after %s", what, countTrials(len(passes)), trialOf(passes[0]).Event))
		}
	}
	add("the job needed a second run", func(j *trial.JobRecord) bool { return j.Runs == 2 && !j.Failing })
	add("the job needed more than two runs", func(j *trial.JobRecord) bool { return j.Runs > 2 && !j.Failing })
	add("a rerun exited with status 0 while your check failed, which is a bug unless it met a lock,",
		func(j *trial.JobRecord) bool { return j.EarlySuccess })
	add(failing, func(j *trial.JobRecord) bool { return j.Failing })
	add("the job's leases were revoked, to spare the wait for their expiry,", func(j *trial.JobRecord) bool { return j.Revoked })
	add("the job's lock outlasts the limit: it passed after a lease with a longer TTL was revoked,",
		func(j *trial.JobRecord) bool { return j.LongLock })

	if early := slices.DeleteFunc(t.with(record.Failed), func(r *Result) bool { return !stoppedEarly(r) }); len(early) > 0 {
		notes = append(notes, fmt.Sprintf("%d of the failed trials stopped early, since two reruns changed nothing in etcd; "+
			"try '%s' waits the whole limit, and may pass", len(early), early[0].Schedule))
	}
	if t.checkPassesAlone {
		notes = append(notes, "your check also passes without the job, so it cannot show that the job works")
	}

	return notes
}

// untriedNotes returns notes that list the job's requests that no trial targeted, and the trials that exceeded the limit on their number.
func (t *tally) untriedNotes() (notes []string) {
	if len(t.trials) == 1 && t.trials[0].Schedule == "" { // the user asked for this single trial
		return nil
	}

	plan := t.baseline.job
	if untried := plan.Untried(len(t.trials)); len(untried) > 0 {
		notes = append(notes, "got no trial: "+listFirst(untried, maxListedRequests))
	}

	var omitted []string
	for _, one := range plan.Trials[len(t.trials):] {
		omitted = append(omitted, one.Fault)
	}
	if len(omitted) > 0 {
		notes = append(notes, "left out: "+listFirst(omitted, maxListed))
	}

	return notes
}

// maxListedRequests is how many requests of a job a message names.
const maxListedRequests = 10

// listFirst lists the first n names, and counts the others.
func listFirst(names []string, n int) string {
	if len(names) <= n {
		return strings.Join(names, ", ")
	}

	return fmt.Sprintf("%s and %d more", strings.Join(names[:n], ", "), len(names)-n)
}
