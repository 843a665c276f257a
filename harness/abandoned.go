package harness

import (
	"context"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// judgeAbandonedKeys fails a run in which the manager deleted a key that it had lost, and never wrote that key again. A manager may mean to
// give up such a key, for example when its task is done. So the run fails only if the manager keeps the key in a run without faults.
func judgeAbandonedKeys(ctx context.Context, e Engine, s Scenario, c Candidate, o Options, r *Result) {
	isAbandoned := func(v record.Verdict) bool { return v.Finding == rule.OwnKeyAbandoned }
	if r.Stalled != nil || !slices.ContainsFunc(r.Verdicts, isAbandoned) {
		return
	}
	abandoned := abandonedKeys(r.Record)
	if len(abandoned) == 0 {
		return // the key came back late
	}

	var kept []string
	healthy := Scenario{Name: s.Name + "-healthy", Clusters: s.Clusters, Body: func(w *World) {
		w.StartManager()
		w.Sleep(r.Record.Until(record.Tenure{To: -1}) - r.Record.ManagerReady)
		for _, c := range w.clusters {
			kept = append(kept, keyPatterns(w.managers.OwnKeys(c)...)...)
		}
	}}
	r.Wall += executeOne(ctx, e, healthy, c, o).Wall

	if slices.ContainsFunc(abandoned, func(key string) bool { return !slices.Contains(kept, key) }) {
		return
	}
	r.Record.Scenario.KeepsKeys = true
	r.judge(r.Record, nil)
}

// abandonedKeys returns the patterns of the own keys that a manager has cleaned up for good.
func abandonedKeys(r *record.Record) (patterns []string) {
	for _, m := range append([]*record.Record{r}, r.Others...) {
		for _, log := range m.Deliveries {
			for _, cleanup := range log.Cleanups {
				if cleanup.To == delivery.Never {
					patterns = append(patterns, keyPatterns(cleanup.Key)...)
				}
			}
		}
	}
	return patterns
}

// keyPatterns masks the parts of keys that differ between runs, such as the ID of a lease.
func keyPatterns(keys ...string) (patterns []string) {
	for _, key := range keys {
		patterns = append(patterns, request.Pattern(delivery.Range{Key: key}))
	}
	return patterns
}
