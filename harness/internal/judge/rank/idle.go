package rank

import (
	"fmt"
	"maps"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A bug in the code behind a watch cannot show if the watch gets no update, so such a run is not judged. But some keys must stay absent,
// such as one that shuts a service down. This file decides about such runs, with the known lines that accept one range each:
//
//	idle-watch: /shutdown

// idleWatch is the scope of an entry that accepts a watched range as idle. The entry's name is the [delivery.Range.Name].
const idleWatch = "idle-watch"

// IdleWatchWarning is printed above proposed lines that accept an idle watch.
const IdleWatchWarning = "A line that begins with " + idleWatch + " leaves that watch untested. Use it only for keys that must stay absent."

// IsIdleWatch reports whether the entry accepts a watched range as idle. Such an entry accepts no failure.
func (e KnownEntry) IsIdleWatch() bool { return e.Scope == idleWatch }

// ProposeIdleWatches returns the entries that would accept the idle watches for which a run is not judged.
func ProposeIdleWatches(verdicts []record.Verdict) (entries KnownList) {
	for _, v := range verdicts {
		if v.Outcome != record.NotJudged {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(v.IdleWatches)) {
			entries = append(entries, KnownEntry{Scope: idleWatch, Name: name})
		}
	}
	return entries
}

// JudgeIdleWatches returns the outcome and the cause of a run, given those that it has so far. A pass becomes not judged if it has an idle
// watch that the list does not accept. The verdict on the idle watches is then not judged too, and keeps only those watches.
//
// A later call with a list that accepts them restores the pass. A command relies on that, because its child processes and the baseline of
// --against do not have the list. So this must be the last reason for which a pass is taken back.
func (l KnownList) JudgeIdleWatches(outcome record.Outcome, cause string, verdicts []record.Verdict) (record.Outcome, string) {
	i := slices.IndexFunc(verdicts, func(v record.Verdict) bool { return len(v.IdleWatches) > 0 })
	if i < 0 || outcome != record.Passed && verdicts[i].Outcome != record.NotJudged {
		return outcome, cause
	}

	v := &verdicts[i]
	all := slices.Sorted(maps.Keys(v.IdleWatches))
	for _, e := range l {
		if e.IsIdleWatch() {
			delete(v.IdleWatches, e.Name)
		}
	}
	if len(v.IdleWatches) == 0 {
		v.Outcome = record.Skipped
		v.Rule = rule.Untested
		v.Evidence = fmt.Sprintf("its watch of %s, which is known to be idle", delivery.ListNames(all))
		return record.Passed, ""
	}

	v.Outcome = record.NotJudged
	v.Rule = "" // the cause has the same text, so it needs no "not tested" line
	v.Evidence = DescribeIdle("watch", v.IdleWatches)
	line := ProposeIdleWatches(verdicts)[0]
	return record.NotJudged, fmt.Sprintf("%s; if that key must stay absent, add the known line “%s”", v.Evidence, line)
}

// DescribeIdle returns a sentence that names the ranges that got no update, and has the advice for the first of them. how is "watch" or
// "poll". advice must not be empty, and is indexed by the names of the ranges.
func DescribeIdle(how string, advice map[string]string) string {
	names := slices.Sorted(maps.Keys(advice))
	return fmt.Sprintf("its %s of %s got no update; %s", how, delivery.ListNames(names), advice[names[0]])
}
