package trials

import (
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

// confirmMembers is the size of the clusters on which a failure is confirmed. Trials first run with one member, which is cheaper, but a
// correct client may need another member to recover.
const confirmMembers = 3

// enlarge returns the clusters with at least confirmMembers each.
func enlarge(clusters []engine.Spec) []engine.Spec {
	clusters = slices.Clone(clusters)
	for i := range clusters {
		clusters[i].Members = max(clusters[i].Members, confirmMembers)
	}

	return clusters
}

// confirm reruns a trial whose first attempt failed, and returns its final result. It uses clusters of three members if possible, but does
// not change the clusters of a schedule that the user wrote.
func (s *series) confirm(a attempt, first *Result) *Result {
	a.repeat = true
	if s.isSingle() || slices.Equal(a.baseline.clusters, enlarge(a.baseline.clusters)) {
		return s.repeat(a, first)
	}

	if s.needsOneMember() {
		return s.repeat(a, first)
	}

	small := a
	a.baseline = s.largeBaseline()
	if a.baseline.aborted != nil {
		return unconfirmed(first, "a run with three members and no fault ended early: "+reasonOf(a.baseline.aborted))
	}

	a.name = "confirm-" + a.name
	a.scenario.Clusters = enlarge(a.scenario.Clusters)
	second := s.runAttempt(a)

	switch {
	case confirms(first, second):
		return second
	case second.Outcome == record.Failed: // a different failure, which must be confirmed in turn
		return s.repeat(a, second)
	case second.Outcome != record.Passed:
		return unconfirmed(first, second.Cause)
	case !couldRepeat(first, second, a.baseline):
		return unconfirmed(first, "with three members, the same happens without a fault")
	}

	// Either the client needs a second member, or its bug shows only sometimes.
	small.name += "-again"
	if third := s.runAttempt(small); third.Outcome == record.Passed {
		return s.failedOnce(first)
	}
	second.addNote("passed with three members, but not with one: " + reasonOf(first))

	return second
}

// repeat runs a failed attempt again on the same clusters, and returns the trial's final result.
func (s *series) repeat(a attempt, first *Result) *Result {
	a.name += "-again"
	second := s.runAttempt(a)

	switch {
	case confirms(first, second):
		return second
	case confirms(second, first):
		return first
	case second.Outcome == record.NotJudged || isMiss(second):
		return unconfirmed(first, second.Cause)
	}

	return s.failedOnce(first)
}

// failedOnce returns the result of a trial whose failure has not repeated. In virtual time the failure stands, because only the client can
// have caused it. In real time a busy machine may be to blame, so the trial is not judged.
func (s *series) failedOnce(first *Result) *Result {
	if s.Virtual {
		return first
	}

	r := *first
	r.Unconfirmed = first.Failed()
	r.withdraw(record.NotJudged, "it failed once, and not again: "+reasonOf(first))
	return &r
}

// confirms reports whether run one also shows the first failure of run other, which is the failure that would be reported.
func confirms(one, other *Result) bool {
	if one.Outcome != record.Failed || other.Outcome != record.Failed {
		return false
	}

	reported := other.Failed()[0]
	if reported.Rule == rule.NotBack || reported.Rule == rule.Excess {
		item := trialOf(other).LastGaps()[0].Item
		return slices.ContainsFunc(trialOf(one).LastGaps(), func(g trial.Gap) bool { return g.Item == item })
	}

	return slices.ContainsFunc(one.Failed(), func(v record.Verdict) bool { return v.Check == reported.Check && v.Rule == reported.Rule })
}

// couldRepeat reports whether the second run could have failed as the first did. It could not if its baseline b does not require the item
// that the first run lacked, or if the user's check fails there even without a fault.
func couldRepeat(first, second *Result, b *baseline) bool {
	switch first.Failed()[0].Rule {
	case rule.Check:
		return !b.checkFails()
	case rule.NotBack:
		return trialOf(second).Least[trialOf(first).LastGaps()[0].Item] > 0
	}

	return true
}

// unconfirmed returns a copy of a failed attempt's result with the outcome NotJudged, because the failure could not be confirmed.
func unconfirmed(failed *Result, why string) *Result {
	r := *failed
	r.withdraw(record.NotJudged, fmt.Sprintf("it failed once (%s), which could not be confirmed: %s", reasonOf(failed), why))

	return &r
}

// reasonOf returns in one line why a run did not pass.
func reasonOf(r *Result) string {
	if r.Outcome == record.Failed {
		return rank.Headline(r.Failed()[0].Evidence)
	}

	return rank.Headline(r.Cause)
}

// needsOneMember reports whether the client is a job that fails with three members even without a fault, like a script that treats {alpha}
// as a single URL. Such a job could not recover through another member anyway.
func (s *series) needsOneMember() bool {
	if !s.Kind.Exec.Job {
		return false
	}

	aborted := s.largeBaseline().aborted
	return aborted != nil && aborted.Usage
}
