package gate

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A change often trades one problem for a lesser one. This file finds the problems that it has cured, so that the output shows both sides.

// uncompared is a run of the current build for which the gate did not need the baseline.
type uncompared struct {
	subject  Subject
	failures []record.Verdict
}

// Fixed returns a line for each problem that the baseline had, and that the current build has cured. It covers the scenarios in which the
// baseline was run; see [Build.FindFixes].
func (b *Build) Fixed() (lines []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(b.fixed)) {
		scenarios := rank.Names(slices.Sorted(slices.Values(b.fixed[name])), func(scenario string) string { return scenario })
		lines = append(lines, fmt.Sprintf("fixed: %s (%s)", name, scenarios))
	}
	return lines
}

// FindFixes runs the baseline in the scenarios that [Build.Compare] has decided without it, so that [Build.Fixed] covers them too. That
// would make a green gate up to twice as slow, so it is meant for a gate that has not passed.
func (b *Build) FindFixes(ctx context.Context, workers int) {
	find := func(ctx context.Context, i int) bool {
		one := b.uncompared[i]
		old, _ := b.run(ctx, one.subject) // on an error, old has no failure
		b.noteFixes(ctx, one.subject, one.failures, old)
		return true
	}
	runner.ParallelInOrder(ctx, workers, len(b.uncompared), find, func(int, bool) bool { return true })
}

// lookForFixes records the problems that only the baseline has in the scenario of r. old are the baseline's runs so far. If the baseline
// was not run, it leaves the scenario to [Build.FindFixes].
func (b *Build) lookForFixes(ctx context.Context, s Subject, r *harness.Result, old []sample) {
	// A problem also disappears if the run ends early, or if the code that had it was removed.
	mayHide := func(v record.Verdict) bool { return rank.MayHideFaults(v) || rule.IsDifference(v.Rule) }
	// The baseline may have been run without giving a verdict. If it has hung, another run would wait for as long again.
	wasRun := hasNote(r, habitsNotCompared) || slices.ContainsFunc(r.Failed(), func(v record.Verdict) bool { return v.Baseline != "" })
	switch {
	case s.IsSoak, slices.ContainsFunc(r.Failed(), mayHide):
	case len(old) > 0:
		b.noteFixes(ctx, s, r.Failed(), old...)
	case !wasRun:
		b.mu.Lock()
		defer b.mu.Unlock()
		b.uncompared = append(b.uncompared, uncompared{s, r.Failed()})
	}
}

// noteFixes records the problems that the baseline has in each of its runs, and that the current build lacks. own are the failures of the
// current build's first run. An old problem may come and go with the seed, so the first scenario of each problem needs a quickProof.
func (b *Build) noteFixes(ctx context.Context, s Subject, own []record.Verdict, old ...sample) {
	cured := withoutProblems(old[0].Verdicts, own)
	for _, one := range old[1:] {
		cured = withProblems(cured, one.Verdicts)
	}

	first := s.Spec.Seed
	for i := 1; i < quickProof.oldRuns && slices.ContainsFunc(cured, b.needsProofOfFix); i++ {
		s.Spec.Seed = first + uint64(i)
		if i >= len(old) {
			next, _ := b.run(ctx, s)
			cured = withProblems(cured, next.Verdicts)
		}
		if i < quickProof.ownRuns && len(cured) > 0 {
			next := s.Rerun(s.Spec)
			if !hasVerdict(next.Outcome) {
				return
			}
			cured = withoutProblems(cured, next.Failed())
		}
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	for _, name := range rank.FullNames(cured) {
		if b.fixed == nil {
			b.fixed = map[string][]string{}
		}
		b.fixed[name] = append(b.fixed[name], s.Scenario)
	}
}

func (b *Build) needsProofOfFix(failure record.Verdict) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.fixed[rank.FullName(failure)] == nil
}

// withProblems returns the failures among verdicts whose problem is in others too.
func withProblems(verdicts, others []record.Verdict) []record.Verdict {
	return slices.DeleteFunc(slices.Clone(verdicts), func(v record.Verdict) bool {
		isSame := func(other record.Verdict) bool {
			return other.Outcome == record.Failed && problemOf(other) == problemOf(v)
		}
		return v.Outcome != record.Failed || !slices.ContainsFunc(others, isSame)
	})
}

// withoutProblems returns the failures among verdicts whose problem is not in failures. It also leaves out a failure whose rule is still
// violated, because that may be the same bug under another name.
func withoutProblems(verdicts, failures []record.Verdict) []record.Verdict {
	return slices.DeleteFunc(slices.Clone(verdicts), func(v record.Verdict) bool {
		mayBeSame := func(other record.Verdict) bool {
			hasSameRule := other.Check == v.Check && other.Rule == v.Rule
			return hasSameRule || problemOf(other) == problemOf(v)
		}
		return v.Outcome != record.Failed || slices.ContainsFunc(failures, mayBeSame)
	})
}
