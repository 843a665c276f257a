package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Load checks that the workload wrote enough updates to test the manager. If it did not, the run is not judged, because a stuck view goes
// unnoticed while nothing is written.
//
// In every tenure, each kind of entry must be written without a gap longer than [record.Kind.Every] load intervals plus
// [bound.Bounds.FaultEstimate]. Load pauses, outages and periods in which a fault prevented writes do not count as gaps. On an external
// cluster, where the harness does not control the writes, one update is enough. But if such a cluster had a long disruption, some update
// must have been written during a disruption.
type Load struct{}

// Name is "load".
func (Load) Name() string { return rule.Load }

// judge finds the longest gap between two commits of each kind.
func (o Load) judge(m *manager) []record.Verdict {
	if len(m.tenures) == 0 {
		return only(skipped(o, "the manager never had a cluster"))
	}
	if quiet, ok := m.quietDisruption(); ok {
		why := fmt.Sprintf("nothing that the programs show was written during the trouble of %s, so a stuck view would go unnoticed; "+
			"use --write", quiet.Why)
		return only(record.Verdict{Check: o.Name(), Outcome: record.NotJudged, Rule: rule.QuietDisruption, Evidence: why})
	}
	written := func(c record.Commit) bool { return c.At > m.tenures[0].From && !c.Restored }
	if m.Beside > 0 && len(m.Kinds) > 0 && !slices.ContainsFunc(m.Commits, written) {
		const why = "nothing that the programs show was written, so the view cannot be checked"
		return only(record.Verdict{Check: o.Name(), Outcome: record.NotJudged, Rule: "no writes", Evidence: why})
	}
	if m.Beside > 0 && len(m.Kinds)+len(m.LockPrefixes) == 0 && len(m.Probes) > 0 {
		// With neither a view nor a lock, the probes are all that can be checked. If there were too few, the run shows nothing.
		if v := (Availability{}).judge(m)[0]; v.Outcome == record.Skipped {
			return only(record.Verdict{Check: o.Name(), Outcome: record.NotJudged, Rule: "few probes", Evidence: v.Evidence})
		}
	}
	if m.stoppedFollowing() && len(m.Keys)+len(m.Probes) == 0 {
		why := "the client had stopped following " + m.followedRanges() + " before the first fault, so nothing could become stale"
		return only(record.Verdict{Check: o.Name(), Outcome: record.NotJudged, Rule: "not followed", Evidence: why})
	}
	for _, t := range m.tenures {
		for _, k := range m.Kinds {
			if k.Every == 0 {
				continue
			}
			limit := time.Duration(k.Every)*m.Timing.Load + m.Bounds().FaultEstimate()
			if gap := t.longestGap(k.Name); gap.To-gap.From > limit {
				return only(record.Verdict{Check: o.Name(), Outcome: record.NotJudged, Rule: "gap in writes", Evidence: fmt.Sprintf(
					"%s: nothing of kind %s was written from %s to %s, so the view cannot be checked",
					t.cluster, k.Name, record.Stamp(gap.From), record.Stamp(gap.To))})
			}
		}
	}
	// The faults of an external cluster are unknown, so report what the control client observed. Only the first manager's record has those
	// observations.
	if m.Beside > 0 {
		extent, text := m.all[0].disruptionsOf(m.tenures[0].cluster).Members()
		return only(record.Verdict{Check: o.Name(), Outcome: record.Passed, Rule: extent, Evidence: text})
	}
	return only(passed(o, "every kind was written in every cluster"))
}

// quietDisruption returns a disruption of an external cluster that lasted longer than the staleness limit, if nothing was written during
// any disruption. Such a run cannot expose a stuck view. Nothing can be written during an outage of the whole cluster, so any write after a
// long outage counts as written during it.
func (m *manager) quietDisruption() (_ span, ok bool) {
	if m.Beside == 0 || m.noViewReason() != "" {
		return span{}, false
	}

	times := m.all[0].disruptionsOf(m.tenures[0].cluster)
	disruptions := times.MemberDisruptions()
	isLong := func(s span) bool { return s.Length() > m.Beside }
	for _, outage := range disruption.Union(times.Outages) {
		if isLong(outage) {
			disruptions = append(disruptions, span{From: outage.From, To: m.End, Why: "the whole cluster"})
		}
	}

	anyDisruption := disruption.Union(disruptions)
	isDuringDisruption := func(c record.Commit) bool { return !c.Restored && anyDisruption.Contains(c.At) }
	long := slices.IndexFunc(disruptions, isLong)
	if long < 0 || slices.ContainsFunc(m.Commits, isDuringDisruption) {
		return span{}, false
	}
	return disruptions[long], true
}

// longestGap returns the longest period in which the workload was running and able to write, but wrote no entry of the given kind.
func (t *tenure) longestGap(kind string) (longest span) {
	pauses, last := t.pauses(), t.From
	written := func(at time.Duration) {
		for _, s := range pauses.Without(span{From: last, To: at}) {
			if s.To-s.From > longest.To-longest.From {
				longest = s
			}
		}
		last = at
	}
	for _, c := range t.Commits {
		isUpdate := c.Cluster == t.cluster && c.Subject.Kind == kind && !c.Restored
		if isUpdate && c.At > t.From && c.At < t.To {
			written(c.At)
		}
	}
	written(t.To)
	return longest
}

// pauses returns the periods in which the workload was stopped, or the cluster could not commit its writes.
func (t *tenure) pauses() spans {
	var all []span
	for _, rest := range t.LoadPauses {
		if rest.Cluster == t.cluster {
			all = append(all, span{From: rest.From, To: t.Ended(rest.To)})
		}
	}
	return disruption.Union(all, t.times.ReadOnly, t.cannotRenew)
}
