package harness

import (
	"context"
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// judgeAbandonedKeys fails a run in which the manager deleted a key that it had lost, and never wrote that key again. A manager may mean to
// give up such a key, for example when its task is done. So the run fails only if the manager keeps the key in a run without faults.
func judgeAbandonedKeys(ctx context.Context, e Engine, s Scenario, c Candidate, o Options, r *Result) {
	isAbandoned := func(v record.Verdict) bool { return v.Finding == rule.OwnKeyAbandoned }
	// With a rival, the key may belong to whichever instance leads, and a single instance would always keep it.
	hasRival := r.Record != nil && len(r.Record.Others) > 0
	if r.Stalled != nil || hasRival || !slices.ContainsFunc(r.Verdicts, isAbandoned) {
		return
	}
	abandoned := abandonedKeys(r.Record)
	if len(abandoned) == 0 {
		return // the key came back late
	}

	// The healthy run would last as long as a session in the lab, while its user waits for the verdicts.
	if isManual := o.OnWorkloadChange != nil; isManual {
		r.doubtAbandonedKey(abandoned[0], "replay the saved schedule to find out")
		return
	}

	var kept []string
	isComplete := false
	healthy := Scenario{Name: s.Name + "-healthy", Clusters: s.Clusters, Body: func(w *World) {
		w.StartManager()
		w.Sleep(r.Record.Until(record.Tenure{To: -1}) - r.Record.ManagerReady)
		for _, c := range w.clusters {
			for _, key := range w.managers.OwnKeys(c) {
				kept = append(kept, keyPattern(key))
			}
		}
		isComplete = true
	}}
	r.Wall += executeOne(ctx, e, healthy, c, o).Wall
	if !isComplete {
		r.doubtAbandonedKey(abandoned[0], "a run without faults would show that, but it ended early")
		return
	}

	r.Record.Scenario.KeptKeys = slices.DeleteFunc(abandoned, func(key string) bool { return !slices.Contains(kept, keyPattern(key)) })
	if len(r.Record.Scenario.KeptKeys) > 0 {
		r.judge(r.Record, nil)
	}
}

// doubtAbandonedKey takes a pass back, because it is unknown whether the manager meant to give up a key.
func (r *Result) doubtAbandonedKey(key, why string) {
	if r.Outcome == record.Passed {
		r.Outcome = record.NotJudged
		r.Cause = fmt.Sprintf("the client never wrote %s again after losing it, perhaps on purpose; %s", format.Value(key), why)
	}
}

// abandonedKeys returns the own keys that the manager has cleaned up for good.
func abandonedKeys(r *record.Record) (keys []string) {
	for _, log := range r.Deliveries {
		for _, cleanup := range log.Cleanups {
			if cleanup.To == delivery.Never {
				keys = append(keys, cleanup.Key)
			}
		}
	}
	return keys
}

// keyPattern masks the parts of a key that differ between runs, such as the ID of a lease.
func keyPattern(key string) string { return request.Pattern(delivery.Range{Key: key}) }
