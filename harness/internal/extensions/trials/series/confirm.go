package series

import (
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/engine"
	"github.com/stormwatch/stormwatch/harness/internal/extensions/trials/trial"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// confirmMembers is the size of the clusters that confirm a failure. One member is cheaper, but a client may recover through another.
const confirmMembers = 3

// enlarge returns the clusters with at least confirmMembers each.
func enlarge(clusters []engine.Spec) []engine.Spec {
	clusters = slices.Clone(clusters)
	for i := range clusters {
		clusters[i].Members = max(clusters[i].Members, confirmMembers)
	}

	return clusters
}

// confirm returns the result of a trial whose first attempt has failed. A schedule of the user keeps its clusters.
func (s *series) confirm(a attempt, first *Result) *Result {
	a.repeat = true
	if s.isSingle() || slices.Equal(a.baseline.clusters, enlarge(a.baseline.clusters)) {
		return s.repeat(a, first)
	}

	if s.needsOneMember() {
		return s.repeat(a, first)
	}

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
	case second.Outcome == record.Failed: // in another way, which has to repeat too
		return s.repeat(a, second)
	case second.Outcome != record.Passed:
		return unconfirmed(first, second.Cause)
	case !couldRepeat(first, second, a.baseline):
		return unconfirmed(first, "with three members, the same happens without a fault")
	}

	second.addNote("passed with three members, but not with one: " + reasonOf(first))

	return second
}

// repeat makes a failed attempt again, and returns a failure only if both have it.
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

	second.withdraw(record.NotAsked, "it failed once, and not again: "+reasonOf(first))

	return second
}

// confirms reports whether one run of a trial has the failure that another would be reported for.
func confirms(one, other *Result) bool {
	if one.Outcome != record.Failed || other.Outcome != record.Failed {
		return false
	}

	reported := other.Failed()[0]
	if reported.Rule == rule.NotBack || reported.Rule == rule.Excess {
		item := trialOf(other).LastGaps()[0].Item
		return slices.ContainsFunc(trialOf(one).LastGaps(), func(g trial.Gap) bool { return g.Item == item })
	}

	return slices.ContainsFunc(one.Failed(), func(v record.Verdict) bool { return v.Oracle == reported.Oracle && v.Rule == reported.Rule })
}

// couldRepeat reports whether a second run, with baseline b, has required what the first one failed for.
func couldRepeat(first, second *Result, b *baseline) bool {
	switch first.Failed()[0].Rule {
	case rule.Check:
		return !b.checkFails()
	case rule.NotBack:
		return trialOf(second).Least[trialOf(first).LastGaps()[0].Item] > 0
	}

	return true
}

// unconfirmed returns a copy of a failed attempt that is not judged.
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

// needsOneMember reports whether the client is a job that does not work with three members, like a script that takes {alpha} for one URL.
// It cannot recover through another member either.
func (s *series) needsOneMember() bool {
	if !s.Kind.Exec.Job {
		return false
	}

	aborted := s.largeBaseline().aborted
	return aborted != nil && aborted.Usage
}
