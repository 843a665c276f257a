package harness

import (
	"fmt"

	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has what a series of trials does differently for a job.

// learnJob completes a baseline from the healthy runs of a job. They are judged like a trial, so it needs no other control.
func (b *baseline) learnJob(lessons [2]lesson, results [2]*Result) {
	for _, r := range results {
		if r.Outcome != record.Passed {
			b.aborted = r
			return
		}
	}

	first := lessons[0]
	second := lessons[1]
	common := first.job.Common(*second.job)

	b.control = results[0]
	b.lesson = &lesson{job: &common, sites: common.Sites, length: max(first.length, second.length)}
	b.unsteadySites = max(len(first.job.Sites), len(second.job.Sites)) - len(common.Sites)
}

// needsOneMember reports whether the client is a job that does not work with three members, like a script that takes {alpha} for one URL.
// It cannot recover through another member either.
func (s *series) needsOneMember() bool {
	if !s.candidate.isJob() {
		return false
	}

	aborted := s.largeBaseline().aborted
	return aborted != nil && aborted.Usage
}

// jobNotes returns what the trials of a job have not looked for, and how often it got over a fault only with help.
func (t *tally) jobNotes() (notes []string) {
	healthy := trialOf(t.baseline.control).Job
	if healthy == nil {
		return nil
	}

	if !healthy.Checked {
		notes = append(notes, "looked only for hangs and crashes: add --check to test that the job has done its work")
	}

	events := map[int][]string{} // by the number of failures
	for _, r := range t.with(record.Passed) {
		hit := trialOf(r)
		events[hit.Job.Failures] = append(events[hit.Job.Failures], hit.Event)
	}

	if once := events[1]; len(once) > 0 {
		notes = append(notes, fmt.Sprintf("the job needed a second run in %s, first after %s", countTrials(len(once)), once[0]))
	}
	if twice := events[2]; len(twice) > 0 {
		note := fmt.Sprintf("the job failed in its second run too in %s, first after %s", countTrials(len(twice)), twice[0])
		if healthy.Checked {
			note += "; your check passed"
		}
		notes = append(notes, note)
	}

	return notes
}
