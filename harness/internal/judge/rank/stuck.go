package rank

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// IsStuck reports whether a verdict is a failure that the client never left: an endless false claim, an endless vacancy or a hung Close.
func IsStuck(v record.Verdict) bool {
	return v.Outcome == record.Failed && (v.Ending == rule.NeverEnded || v.Rule == rule.HungClose)
}

// Outweighs reports whether the failure a is strictly worse than b, so that a change may trade a for b. The order is strict so that a
// change and its revert cannot both count as a gain.
func Outweighs(a, b record.Verdict) bool { return slices.Compare(weightOf(a), weightOf(b)) < 0 }

// weightOf returns a failure's sort key, where lower is worse. It consists of the failure's rank, its place within the rank, and whether it
// ends.
func weightOf(v record.Verdict) []int {
	// Take the worse of the rule's rank and the check's rank, so that a busy loop weighs as much as a crash.
	ofCheck := record.Verdict{Check: v.Check, Outcome: v.Outcome}
	harm := min(harmOf(v), harmOf(ofCheck))

	var place, ends int
	switch {
	// Nothing outweighs a harm that is unknown, or that hits other clients.
	case harm == int(rule.Unranked), v.Rule == rule.ForeignKeyGone:
		harm = int(rule.Down)
	case v.Check == rule.Leaks: // this includes a hung Close, which comes last in a run, and so can hide only leaks
		harm, place = int(rule.Waste), 1
	// Having no owner is safer than having two.
	case v.Finding == rule.Ownerless, v.Rule == rule.Unclaimed, v.Rule == rule.TakeoverOverLimit:
		place = 1
	}
	// A lock that nobody has ever claimed is as bad as an endless vacancy.
	if !IsStuck(v) && v.Rule != rule.Unclaimed {
		ends = 1
	}
	return []int{harm, place, ends}
}

// HasMilderCheck reports whether the check of the failure a has a lower rank than that of b. For example, a slow recovery may fail only
// gentleness, where no recovery at all fails freshness.
func HasMilderCheck(a, b record.Verdict) bool {
	rankOf := func(v record.Verdict) int { return harmOf(record.Verdict{Check: v.Check, Outcome: record.Failed}) }
	return rankOf(a) != int(rule.Unranked) && rankOf(a) > rankOf(b)
}
