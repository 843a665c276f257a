package soak

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/internal/format"
)

// Compare compares the failures with the lines of a known-failures file. It marks each group as known or new, and sets NewFailures, Gone
// and Replacements. A failure is known in any of these cases:
//
//   - A line accepts it.
//   - It was not shrunk, and a line accepts a shrunk failure with the same check and problem, unless the shrinking of that problem
//     stopped early at a short schedule.
//   - The comparison with an old build did not find it to be new.
func (s *Summary) Compare(lines []string) {
	cases := s.cases
	// A summary that was read from JSON has only the first failure of each group.
	if cases == nil {
		for _, g := range slices.Concat(s.Failures, s.Diagnoses) {
			cases = append(cases, g.firstCase())
		}
	}
	accepted := s.applyEntries(rank.ParseKnown(lines).For(s.Manager), cases)
	shrunk, shrunkKnown := map[problem]bool{}, map[problem]bool{}
	for i, c := range cases {
		if p := c.failure.problem(); c.isShrunk() {
			shrunk[p], shrunkKnown[p] = true, shrunkKnown[p] || accepted[i]
		}
	}
	stoppedEarly := problemsStoppedEarly(cases)
	s.needsShrinking = false
	var newCases []failureCase
	isNew := map[string]bool{} // indexed both by Group.Key and by keyAndProblem
	for i, c := range cases {
		p := c.failure.problem()
		hasKnownTwin := !c.isShrunk() && shrunkKnown[p]
		cases[i].known = accepted[i] || c.failure.isExcused() || hasKnownTwin && !stoppedEarly[p]
		if cases[i].known {
			continue
		}
		isNew[c.group.Key], isNew[keyAndProblem(c.group)] = true, true
		s.needsShrinking = s.needsShrinking || hasKnownTwin
		// Leave out a failure that was not shrunk if the shrunk failures of its problem are new.
		if c.isShrunk() || !shrunk[p] || hasKnownTwin {
			newCases = append(newCases, c)
		}
	}
	s.NewFailures = groupBy(newCases, keyAndProblem)
	for i := range s.NewFailures {
		s.NewFailures[i].Status = New
	}
	status := map[bool]Status{true: New, false: Known}
	for i, g := range s.Failures {
		s.Failures[i].Status = status[isNew[g.Key]]
	}
	for i, g := range s.Diagnoses {
		s.Diagnoses[i].Status = status[isNew[keyAndProblem(g)]]
	}
}

// problemsStoppedEarly returns the problems whose shrinking ended at a short schedule, and of which no shard has shrunk the failures of
// [Explanations] runs. Their other failures may well have another cause.
func problemsStoppedEarly(cases []failureCase) map[problem]bool {
	type inShard struct {
		problem
		dir string
	}
	stopped := map[problem]bool{}
	seeds := map[inShard][]uint64{}
	for _, c := range cases {
		if key := (inShard{c.failure.problem(), c.dir}); c.isShrunk() {
			stopped[key.problem] = stopped[key.problem] || c.endedShrinking
			seeds[key] = append(seeds[key], c.seed)
		}
	}
	for key, shrunk := range seeds {
		if len(slices.Compact(shrunk)) >= Explanations {
			delete(stopped, key.problem)
		}
	}
	return stopped
}

// StopAtNewFailure sets Enough, so that the soak ends at the first failure that [Summary.Compare] would call new. If checkName is not
// empty, only the failures of that check count. The function that explains failures must be set first.
func (c *Config) StopAtNewFailure(known rank.KnownList, checkName string) {
	// A failure that is not shrunk is known if the shrunk failures of its problem have a known cause. That applies only once the soak
	// shrinks no more of them, because until then the next one may turn out to have a new cause.
	shrunkPerProblem := 1
	if c.Explain != nil {
		shrunkPerProblem = Explanations
	}
	knownSeeds := map[problem][]uint64{}

	c.Enough = func(l Line) (hasNew bool) {
		for _, f := range l.Failed {
			p := f.problem()
			cause := failure{explained: l.Explained}.group(l.Seed, f).Kind
			isAccepted := known.Accepts(rank.Failure{Verdict: f.verdict(), Cause: cause})
			if isAccepted && cause != "" && !slices.Contains(knownSeeds[p], l.Seed) {
				knownSeeds[p] = append(knownSeeds[p], l.Seed)
			}

			hasOnlyKnownCauses := len(knownSeeds[p]) >= shrunkPerProblem
			isKnown := isAccepted || f.isExcused() || cause == "" && hasOnlyKnownCauses
			counts := checkName == "" || f.Check == checkName
			hasNew = hasNew || counts && !isKnown
		}
		return hasNew
	}
}

// applyEntries returns which failures the entries accept, and sets Gone and Replacements.
func (s *Summary) applyEntries(entries []rank.KnownEntry, cases []failureCase) (accepted []bool) {
	accepted = make([]bool, len(cases))
	s.Gone, s.Replacements = []string{}, map[string][]string{}
	for _, e := range entries {
		problems := map[string]bool{}
		for i, c := range cases {
			v := c.failure.verdict()
			if e.Accepts(rank.Failure{Verdict: v, Cause: c.group.Kind}) {
				narrowest := rank.NarrowestEntry(v)
				narrowest.Candidate = cmp.Or(e.Candidate, s.Candidate)
				accepted[i] = true
				problems[narrowest.String()] = true
			}
		}
		// If there are several candidates, another one may need a line that names none.
		mayApplyElsewhere := e.IsOfScenario() || e.Candidate == "" && s.Candidate != ""
		switch {
		case len(problems) == 0 && !mayApplyElsewhere && !e.IsIdleWatch():
			s.Gone = append(s.Gone, e.String())
		case len(problems) > 1:
			s.Replacements[e.String()] = slices.Sorted(maps.Keys(problems))
		}
	}
	return accepted
}

// advice is a sentence, and the lines that follow it, which the user can paste.
type advice struct {
	text  string
	lines []string
}

// knownAdvice returns advice about the known-failures file: which lines matched nothing, which hide several problems, and which lines would
// accept the new failures.
func (s *Summary) knownAdvice() (all []advice) {
	if s.needsShrinking {
		all = append(all, advice{"Too few failures were shrunk to tell whether the others have a known cause too:", []string{
			"Resume the soak with --resume and --known, or name the problem in place of its cause.",
		}})
	}
	if judged := s.Outcomes.Passed + s.Outcomes.Failed; judged > 0 && len(s.Gone) > 0 {
		text := fmt.Sprintf("Not seen in %s, although known:", format.Plural(judged, "run", "runs"))
		all = append(all, advice{text, s.Gone})
	}
	for _, line := range slices.Sorted(maps.Keys(s.Replacements)) {
		lines := s.Replacements[line]
		all = append(all, advice{fmt.Sprintf("The known line %q hides %d problems, and would hide a new one. Use these lines instead:",
			line, len(lines)), lines})
	}
	var idle []string
	for _, line := range s.idle {
		idle = append(idle, rank.CandidatePrefix(s.Candidate)+line)
	}
	if len(idle) > 0 {
		all = append(all, advice{"If the keys of these watches must stay absent, add these lines to a file for --known:", idle})
	}
	var lines []string
	for _, r := range s.Results() {
		for _, v := range r.Verdicts {
			if !v.Known {
				lines = append(lines, rank.CandidatePrefix(s.Candidate)+rank.NarrowestEntry(v).String())
			}
		}
	}
	if slices.Sort(lines); len(lines) > 0 {
		all = append(all, advice{"To accept the new failures, add these lines to a file for --known:", slices.Compact(lines)})
	}
	return all
}
