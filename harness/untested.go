package harness

import (
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A run may test one part of a client and not another. This file names the untested parts, each with what the user can add.

// noteGap records a part of the client that the run does not test.
func (w *World) noteGap(of run.Requirement, format string, args ...any) {
	e := run.Expectation(of, "", record.NotAsked, format, args...)
	e.Rule = rule.Untested
	w.expect(e)
}

// idleRangeVerdicts returns a verdict that names the ranges that a client followed without getting an update, if there are any.
func idleRangeVerdicts(rec *record.Record) []record.Verdict {
	why := idleRangesReason(rec)
	if why == "" {
		return nil
	}
	return []record.Verdict{{Oracle: run.Fresh.String(), Outcome: record.NotAsked, Rule: rule.Untested, Evidence: why}}
}

// idleRangesReason says which ranges got no update, and what to add; empty if all got one.
func idleRangesReason(rec *record.Record) string {
	if !rec.Viewless && !rec.Outlives || rec.Beside > 0 || rec.ManagerReady < 0 {
		return "" // Go code with a view declares its workload
	}
	var idle []delivery.Range
	for _, c := range rec.Clusters {
		idle = append(idle, idleRanges(rec, c.Name)...)
	}
	if len(idle) == 0 {
		return ""
	}
	advice := "add a key without a lease there, with --keys"
	if !rec.Viewless {
		advice = "add a --write there whose value it shows"
	}
	return fmt.Sprintf("its watch or poll of %s got no update; %s", delivery.List(idle), advice)
}

// idleRanges returns the ranges of a cluster in which nothing was committed, of those that a client had followed for a while when the first
// fault began. It may have reopened a watch meanwhile. A wait for a lock is left to "one owner".
func idleRanges(rec *record.Record, cluster string) (idle []delivery.Range) {
	log := rec.DeliveryLog(cluster)
	if log == nil {
		return nil
	}
	until, while := min(rec.Disturbed(), rec.Until(record.Tenure{To: -1})), rec.Bounds().Usual()
	locks := append(slices.Clip(log.Locks), delivery.Range{Key: rec.Lock.Key, End: rec.Lock.End})
	early := map[delivery.Range]bool{}
	for _, f := range log.Follows {
		if f.Every > 0 && !rec.Viewless { // the probe, or a query of its view, may cause these reads
			continue
		}
		early[f.Range] = early[f.Range] || f.From-f.Learning+while < until
		if !early[f.Range] || f.From > until || f.To < until-while/2 || slices.Contains(locks, f.Range) ||
			f.End == "" && delivery.Contains(locks, f.Key) {
			continue
		}
		if !slices.ContainsFunc(rec.Commits, func(c record.Commit) bool {
			return c.Cluster == cluster && f.Has(c.Key) && c.At > rec.ManagerStart
		}) {
			idle = append(idle, f.Range)
		}
	}
	return idle
}

// noteUnwatched records that a scenario about watches has tested nothing, if a program gets no updates in any cluster.
func (w *World) noteUnwatched() {
	first := w.managers.First()
	if !w.scenario.Watches || first == nil ||
		slices.ContainsFunc(w.clusters, func(c *Cluster) bool { return first.Has(c) && w.managers.NoView(c) == "" }) {
		return
	}
	w.noteUntested("the scenario is about watches, and the program follows no key that gets updates")
}
