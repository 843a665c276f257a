package gate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// No check notices that a client has stopped doing something altogether. This file finds what only the baseline does: the keys that it
// keeps, the ranges that it follows, and the scenarios that apply to it.

// skipRuns is the number of seeds with which the current build must skip a scenario, and the baseline run it. One skip proves nothing,
// because a fault can miss a client by chance.
const skipRuns = 8

// hasBothHarms reports whether own and the first run of the baseline both say what their clients did.
func (c *comparison) hasBothHarms(own sample) bool {
	return len(c.old) > 0 && c.old[0].Harm != nil && own.hasFullHarm()
}

// droppedKeys returns a sentence for each key pattern of which the baseline always maintains more keys than own does. It counts only the
// keys that the baseline wrote before any fault, because a later key may merely replace one that was lost. If own has as many keys with
// other names instead, droppedKeys returns only renamed, which describes that.
func (c *comparison) droppedKeys(own sample) (dropped []string, renamed string) {
	if !c.hasBothHarms(own) {
		return nil, ""
	}

	before := c.old[0].Harm
	var oldNames []string
	numLost := 0
	for _, pattern := range slices.Sorted(maps.Keys(before.FirstKeys)) {
		now := own.Harm.KeyCounts[pattern]
		if c.inEachOldRun(func(old sample) bool { return old.Harm != nil && old.Harm.FirstKeys[pattern] > now }) {
			dropped = append(dropped, fmt.Sprintf("it keeps %s like %s under a lease, and the old build kept %d",
				format.Plural(now, "key", "keys"), format.Value(pattern), before.FirstKeys[pattern]))
			oldNames = append(oldNames, pattern)
			numLost += before.FirstKeys[pattern] - now
		}
	}

	var newNames []string
	numAdded := 0
	for _, pattern := range slices.Sorted(maps.Keys(own.Harm.KeyCounts)) {
		if _, wasKept := before.Keys[pattern]; !wasKept {
			newNames = append(newNames, pattern)
			numAdded += own.Harm.KeyCounts[pattern]
		}
	}

	if numLost == 0 || numAdded < numLost {
		return dropped, ""
	}
	return nil, fmt.Sprintf("it keeps %s under a lease, where the old build kept %s", listKeys(newNames), listKeys(oldNames))
}

// describeDroppedWatches returns a sentence that names the ranges that the baseline always follows and own does not, or "" if there are
// none. A soak is exempt, because its workloads have different keys.
func (c *comparison) describeDroppedWatches(own sample) string {
	if !c.hasBothHarms(own) || c.isSoak {
		return ""
	}

	dropped := slices.DeleteFunc(slices.Clone(c.old[0].Harm.FirstFollows), func(pattern string) bool {
		isFollowed := func(old sample) bool { return old.Harm != nil && slices.Contains(old.Harm.FirstFollows, pattern) }
		return own.mayFollow(pattern) || !c.inEachOldRun(isFollowed)
	})
	if len(dropped) == 0 {
		return ""
	}
	return fmt.Sprintf("the old build follows %s with a watch or a poll, and this build does not", listKeys(dropped))
}

// formerKeyHarm is like [keyHarm] for old, a run of the baseline. If only own has the pattern, the key may have been renamed, so
// formerKeyHarm returns the worst harm of the patterns that only old has.
func formerKeyHarm(old, own sample, pattern string) (ms float64, wasKept bool) {
	if ms, wasKept = keyHarm(old, pattern); wasKept || old.Harm == nil {
		return ms, wasKept
	}

	for former := range old.Harm.FirstKeys {
		if _, isKept := own.Harm.Keys[former]; !isKept {
			before, _ := keyHarm(old, former)
			ms = max(ms, before)
			wasKept = true
		}
	}
	return ms, wasKept
}

// mayFollow reports whether the client has watched or may be polling the keys of a pattern, possibly as part of a wider range. s.Harm must
// not be nil.
func (s sample) mayFollow(pattern string) bool {
	for wider, isFollowed := range s.Harm.Follows {
		if isFollowed && (request.Kind{Key: wider}).Includes(request.Kind{Key: pattern}) {
			return true
		}
	}
	return false
}

func listKeys(patterns []string) string {
	names := make([]string, len(patterns))
	for i, pattern := range patterns {
		names[i] = format.Value(pattern)
	}
	return strings.Join(names, " and ")
}

// mayDoLess reports whether own, a run of the current build, may maintain fewer leased keys or follow fewer ranges than the baseline does.
// Until a baseline run has shown those, the result is true, so that even a run that passed is compared.
func (b *Build) mayDoLess(own sample) bool {
	if !own.hasFullHarm() {
		return false
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	for pattern, n := range b.keys {
		if own.Harm.KeyCounts[pattern] < n {
			return true
		}
	}
	if isScenario := own.Schedule == ""; !isScenario {
		return b.keys == nil
	}
	for pattern := range b.follows {
		if !own.mayFollow(pattern) {
			return true
		}
	}
	return b.keys == nil || b.follows == nil
}

// noteHabits records in b.keys and b.follows what the baseline did in the runs of a comparison.
func (b *Build) noteHabits(c *comparison) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, old := range c.old {
		if b.keys == nil && !old.isCutShort() {
			b.keys = map[string]int{}
		}
		if isScenario := c.own[0].Schedule == ""; isScenario && b.follows == nil && !old.isCutShort() {
			b.follows = map[string]bool{}
		}
		if b.keys == nil || old.Harm == nil {
			continue
		}
		for pattern := range old.Harm.Keys {
			b.keys[pattern] = max(b.keys[pattern], old.Harm.FirstKeys[pattern], 1)
		}
		for _, pattern := range old.Harm.FirstFollows {
			if b.follows != nil {
				b.follows[pattern] = true
			}
		}
	}
}

// hasNoLease reports whether a run has shown that the baseline keeps no key under a lease.
func (b *Build) hasNoLease() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.keys != nil && len(b.keys) == 0
}

// compareSkip leaves a skipped result undecided if the current build skips the scenario with each of skipRuns seeds, and the baseline runs
// it with each. That reveals a client that has stopped doing something, such as logging in. A soak is exempt, because no line of known
// failures could name one of its schedules.
func (b *Build) compareSkip(ctx context.Context, s Subject, r *harness.Result) {
	failure := record.Verdict{
		Check: rule.Impact, Outcome: record.Failed, Rule: rule.Skipped, Known: true, Baseline: rank.Undecided,
		Evidence: "the old build runs this, and this build skips it: " + rank.Headline(r.Cause),
	}
	bothSkip := s.NeedsLease && b.hasNoLease()
	if bothSkip || s.IsSoak || s.Known.Accepts(rank.Failure{Verdict: failure, Scenario: s.Scenario}) {
		return
	}

	for i := range skipRuns {
		s.Spec.Seed = r.Seed + uint64(i)
		if old, _ := b.run(ctx, s); !hasVerdict(old.Outcome) {
			return
		}
		if i > 0 && s.Rerun(s.Spec).Outcome != record.Skipped {
			return
		}
	}
	r.Verdicts = rank.Verdicts(append(r.Verdicts, failure))
	leaveUnjudged(r)
}
