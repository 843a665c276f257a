package gate

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// curedWorse returns a failure that is worse than the given one, that never ended in any run of the baseline, and that the current build
// has cured. The baseline was stuck in that failure, so it may have had the lesser one too without showing it. For example, an owner that
// never notices its loss never competes again, so it cannot be late in doing so.
func (c *comparison) curedWorse(failure record.Verdict) (cured record.Verdict, isFound bool) {
	// A run that was skipped, or that ended early, lacks failures that the change has not cured.
	isPartial := func(s sample) bool { return !hasVerdict(s.Outcome) || s.isCutShort() || len(s.Trials) > 0 }
	complete := slices.DeleteFunc(slices.Clone(c.own), isPartial)
	hasEnoughRuns := len(c.old) >= quickProof.oldRuns && len(complete) >= quickProof.ownRuns
	// A greater harm is measured in both builds, so nothing has hidden it.
	if !hasEnoughRuns || isPartial(c.own[0]) || rule.NeedsOldBuild(failure.Rule) {
		return record.Verdict{}, false
	}

	for _, old := range c.old[0].Verdicts {
		if !rank.IsStuck(old) || !rank.Outweighs(old, failure) {
			continue
		}
		// The name may vary with the seed, as between two-owners and without-its-key.
		isAsBad := func(v record.Verdict) bool { return rank.IsStuck(v) && !rank.Outweighs(old, v) }
		isStuck := func(s sample) bool { return slices.ContainsFunc(s.Verdicts, isAsBad) }
		if c.inEachOldRun(isStuck) && !slices.ContainsFunc(c.own, isStuck) {
			return old, true
		}
	}
	return record.Verdict{}, false
}
