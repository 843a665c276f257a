package gate

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/judge"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// A run's harm is how long its view was stale, or how long its own keys were missing. Comparing it catches a regression that passes every
// check, such as a recovery that takes 9 s instead of 1 s.
const (
	// noiseMs is the largest difference between two harms that still counts as equal. The harness looks for missing keys only once a
	// second.
	noiseMs = 1000
	// marginMs is added to twice the baseline's harm to get the threshold for a regression. For example, after 1 s in the baseline, more
	// than 7 s is a failure.
	marginMs = 5000
)

// keyHarm returns how long the keys of a pattern were missing in a run, or infinity if they never came back. isKept reports whether the
// client maintained such keys at all.
func keyHarm(s sample, pattern string) (ms float64, isKept bool) {
	if s.Harm == nil {
		return 0, false
	}
	ms, isKept = s.Harm.Keys[pattern]
	if ms == judge.Forever {
		ms = math.Inf(1)
	}
	return ms, isKept
}

// worstKeyHarm returns the longest time for which any key was missing in a run. s.Harm must not be nil.
func worstKeyHarm(s sample) (worst float64) {
	for pattern := range s.Harm.Keys {
		ms, _ := keyHarm(s, pattern)
		worst = max(worst, ms)
	}
	return worst
}

// viewHarm returns how long the view was stale in a run of each build. If either run lacks that figure, as after a crash,
// it returns their maximum staleness instead.
func viewHarm(own, old sample) (now, before float64) {
	if own.Harm == nil || old.Harm == nil {
		return own.MaxStaleness, old.MaxStaleness
	}
	return own.Harm.View, old.Harm.View
}

// violates reports whether a run failed the named check, or passed it only because the client cleaned up a key that it had lost.
func (s sample) violates(name string) bool {
	isAbandoned := func(v record.Verdict) bool { return v.Check == name && v.Finding == rule.OwnKeyAbandoned }
	return s.fails(name) || slices.ContainsFunc(s.Verdicts, isAbandoned)
}

// faultRatio returns the length of the current build's faults divided by that of the baseline's, if the baseline failed the named check.
// Otherwise it returns 1. A failing client may stay stale until the fault ends, and the fault's length depends on the Timing that each
// build declares. Without this scaling, a longer fault would look like a regression.
func faultRatio(own, old sample, name string) float64 {
	if own.Harm == nil || old.Harm == nil || !old.violates(name) {
		return 1
	}
	return max(own.Harm.Faults, marginMs) / max(old.Harm.Faults, marginMs)
}

// isMuchWorse reports whether the harm now exceeds twice the baseline's harm plus marginMs. A faultRatio above 1 raises that threshold, but
// one below 1 does not lower it.
func isMuchWorse(now, before, faultRatio float64) bool {
	return now > 2*before*max(faultRatio, 1)+marginMs
}

// isNoWorse reports whether a failure is a view or key that recovered too late, and every baseline run failed the same check with at least
// as much harm.
func (c *comparison) isNoWorse(failure record.Verdict) bool {
	own := c.own[0]
	isView := slices.Contains(rule.LateView, failure.Rule)
	isKey := slices.Contains(rule.LateKey, failure.Rule) && failure.Finding != rule.OwnKeyNotWritten
	if !own.hasFullHarm() || len(c.old) < quickProof.oldRuns {
		return false
	}
	harmsView := isView && own.Harm.View > noiseMs
	harmsKey := isKey && worstKeyHarm(own) > noiseMs
	isMeasured := harmsView || harmsKey
	// Comparing only the worst key could hide a regression in another key.
	hasLaterKey := isKey && len(c.laterKeys(own)) > 0

	return isMeasured && !hasLaterKey && c.inEachOldRun(func(old sample) bool {
		if old.Harm == nil || !old.violates(failure.Check) {
			return false
		}
		ratio := faultRatio(own, old, failure.Check)
		isStaler := isView && own.Harm.View > old.Harm.View*ratio+noiseMs
		isMissingLonger := isKey && worstKeyHarm(own) > worstKeyHarm(old)*ratio+noiseMs
		return !isStaler && !isMissingLonger
	})
}

// greaterHarms returns a failure if the view in own was stale for much longer than in every baseline run, and another if own's keys were
// missing for much longer or were dropped. It also returns one for each kind of difference; see [rule.IsDifference]. While there are no
// baseline runs yet, it returns a failure for any harm above marginMs, so that the baseline gets run.
func (c *comparison) greaterHarms(own sample) (failures []record.Verdict) {
	isRarelyTested := c.numOld() >= fullProof.oldRuns && len(c.old) < quickProof.oldRuns
	lacksOldHarm := isRarelyTested || slices.ContainsFunc(c.old, sample.isCutShort)
	if !c.comparesHarm || lacksOldHarm || c.metOtherFault(own) {
		return nil
	}

	dropped, renamed := c.droppedKeys(own)
	for _, v := range []record.Verdict{
		{Check: rule.Freshness, Rule: rule.Staler, Evidence: c.describeStalerView(own)},
		{Check: rule.OwnKeys, Rule: rule.MissingLonger, Evidence: strings.Join(append(dropped, c.laterKeys(own)...), "; ")},
		{Check: rule.OwnKeys, Rule: rule.KeyRenamed, Evidence: renamed},
		{Check: rule.Freshness, Rule: rule.WatchDropped, Evidence: c.describeDroppedWatches(own)},
	} {
		v.Outcome, v.Trial = record.Failed, c.own[0].Schedule
		if v.Evidence == "" || c.isAccepted(v) {
			continue
		}
		if !rule.IsDifference(v.Rule) {
			v.Evidence += own.describeCause(v.Check)
		}
		failures = append(failures, v)
	}
	return failures
}

// metOtherFault reports whether the fault EndWatch affected the two builds differently, because a watch uses WithRequireLeader in only one
// of them. EndWatch fails such a watch with an error. It only disconnects any other watch, which etcd's client resumes by itself. The harms
// of the two builds then cannot be compared.
func (c *comparison) metOtherFault(own sample) bool {
	if own.Harm == nil || len(c.old) == 0 || c.old[0].Harm == nil {
		return false
	}

	for pattern, now := range own.Harm.RequiresLeader {
		if before, wasWatched := c.old[0].Harm.RequiresLeader[pattern]; wasWatched && before != now {
			return true
		}
	}
	return false
}

// describeCause returns extra lines of evidence for a failure from greaterHarms: the run's faults, and the diagnosis of the run's failure
// of the named check, if there is one. It also accepts the recovery check's diagnosis, because that is how a trial reports a late view or
// key.
func (s sample) describeCause(name string) (lines string) {
	if s.Harm != nil && s.Harm.FaultNames != "" {
		lines = "\nFaults: " + s.Harm.FaultNames
	}

	for _, v := range s.Verdicts {
		if v.Diagnosis != "" && (v.Check == name || v.Check == rule.Recovery) {
			return lines + "\nDiagnosis: " + rank.Describe(v).Title
		}
	}
	return lines
}

// describeStalerView returns a sentence that compares how long the view was stale in own and in the baseline. It returns "" unless own is
// much worse than every baseline run.
func (c *comparison) describeStalerView(own sample) string {
	now, longestBefore := own.MaxStaleness, 0.0
	for _, old := range c.old {
		var before float64
		now, before = viewHarm(own, old)
		if !isMuchWorse(now, before, faultRatio(own, old, rule.Freshness)) {
			return ""
		}
		longestBefore = max(longestBefore, before)
	}

	if now <= marginMs {
		return ""
	}
	return fmt.Sprintf("the view was stale for %s, and in the old build for at most %s", formatMs(now), formatMs(longestBefore))
}

// laterKeys returns a sentence for each key pattern that was missing for much longer in own than in every baseline run.
func (c *comparison) laterKeys(own sample) (texts []string) {
	if own.Harm == nil {
		return nil
	}

	for _, pattern := range slices.Sorted(maps.Keys(own.Harm.Keys)) {
		now, _ := keyHarm(own, pattern)
		longestBefore := 0.0
		isLater := now > marginMs && c.inEachOldRun(func(old sample) bool {
			before, wasKept := formerKeyHarm(old, own, pattern)
			longestBefore = max(longestBefore, before)
			return wasKept && isMuchWorse(now, before, faultRatio(own, old, rule.OwnKeys))
		})
		if !isLater {
			continue
		}

		how := "was missing for " + formatMs(now)
		if math.IsInf(now, 1) {
			how = "did not come back"
		}
		texts = append(texts, fmt.Sprintf("its key %s %s, and in the old build was missing for at most %s",
			format.Value(pattern), how, formatMs(longestBefore)))
	}
	return texts
}

func formatMs(ms float64) string { return record.Stamp(time.Duration(ms * float64(time.Millisecond))) }
