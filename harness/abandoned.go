package harness

import (
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// judgeAbandonedKeys fails a run in which the manager deleted a key that it had lost, and did not write that key again in time. A manager
// may mean to give up such a key, for example when its task is done. So the run fails only if the manager keeps the key in a run without
// faults.
func judgeAbandonedKeys(ctx context.Context, e Engine, s Scenario, c Candidate, o Options, r *Result) {
	isAbandoned := func(v record.Verdict) bool { return v.Finding == rule.OwnKeyAbandoned }
	// With a rival, the key may belong to whichever instance leads, and a single instance would always keep it.
	hasRival := r.Record != nil && len(r.Record.Others) > 0
	if hasRival || !slices.ContainsFunc(r.Verdicts, isAbandoned) {
		return
	}

	var cleanups []delivery.Cleanup
	var written []string // the patterns of the leased keys
	for _, log := range r.Record.Deliveries {
		cleanups = append(cleanups, log.Cleanups...)
		for _, event := range log.LeaseEvents {
			if event.Action == delivery.PutKey {
				written = append(written, keyPattern(event.Keys.Key))
			}
		}
	}
	if r.Stalled != nil {
		r.doubtAbandonedKey(cleanups[0].Key, r.Stalled.Error())
		return
	}
	// The healthy run would last as long as a session in the lab, while its user waits for the verdicts.
	if isManual := o.OnWorkloadChange != nil; isManual {
		r.doubtAbandonedKey(cleanups[0].Key, "replay the saved schedule to find out")
		return
	}

	var keptSince map[string]time.Duration
	healthy := Scenario{Name: s.Name + "-healthy", Clusters: s.Clusters, Body: func(w *World) {
		w.StartManager()
		keptSince = w.trackOwnKeys(r.Record.Until(record.Tenure{To: -1}) - r.Record.ManagerReady)
	}}
	r.Wall += executeOne(ctx, e, healthy, c, o).Wall
	if keptSince == nil {
		r.doubtAbandonedKey(cleanups[0].Key, "a run without faults would show that, but it ended early")
		return
	}

	for _, lost := range cleanups {
		for key, since := range keptSince {
			// A name such as /services/web-c84nd differs between runs, although its pattern masks nothing.
			isOtherName := path.Dir(key) == path.Dir(lost.Key) && !slices.Contains(written, keyPattern(key))
			isSameKey := keyPattern(key) == keyPattern(lost.Key) || isOtherName
			if isSameKey && since <= lost.From-r.Record.ManagerReady {
				r.Record.Scenario.KeptKeys = append(r.Record.Scenario.KeptKeys, lost.Key)
			}
		}
	}
	if len(r.Record.Scenario.KeptKeys) > 0 {
		r.judge(r.Record, nil)
	}
}

// trackOwnKeys lets the run continue for length. It returns the own keys that the managers have then, and for each key how long after the
// call they began to keep it without a break.
func (w *World) trackOwnKeys(length time.Duration) (keptSince map[string]time.Duration) {
	for elapsed := time.Duration(0); elapsed <= length; elapsed += time.Second {
		w.Sleep(time.Second)
		before := keptSince
		keptSince = map[string]time.Duration{}
		for _, c := range w.clusters {
			for _, key := range w.managers.OwnKeys(c) {
				since, wasKept := before[key]
				if !wasKept {
					since = elapsed
				}
				keptSince[key] = since
			}
		}
	}
	return keptSince
}

// doubtAbandonedKey takes a pass back, because it is unknown whether the manager meant to give up a key.
func (r *Result) doubtAbandonedKey(key, why string) {
	if r.Outcome == record.Passed {
		r.Outcome = record.NotJudged
		r.Cause = fmt.Sprintf("the client did not write %s again in time after losing it, perhaps on purpose; %s", format.Value(key), why)
	}
}

// keyPattern masks the parts of a key that differ between runs, such as the ID of a lease.
func keyPattern(key string) string { return request.Pattern(delivery.Range{Key: key}) }
