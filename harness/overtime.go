package harness

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/oracle"
	"github.com/stormwatch/stormwatch/harness/record"
)

// awaitLateRecovery distinguishes a late recovery from none. If a program has failed by stale data or a missing key, it leaves everything
// as it is until the program recovers, for at most [bound.Bounds.Overtime] since the last change.
func (w *World) awaitLateRecovery() {
	if !w.managers.Kind.OnWire || !w.managers.Kind.Separate {
		return
	}
	w.awaitRecord(w.Bounds().Overtime(), func(r *record.Record) bool {
		changed := time.Duration(0)
		for _, f := range r.Faults {
			changed = max(changed, f.From, f.To)
		}
		verdicts := oracle.JudgeBy(r, oracle.Freshness{}, oracle.OwnKeys{})
		return len(r.Faults) == 0 || r.End > changed+w.Bounds().Overtime() || !slices.ContainsFunc(verdicts, func(v record.Verdict) bool {
			return slices.ContainsFunc(v.Wrong, func(wrong record.Wrong) bool { return wrong.To+w.Bounds().Usual() > r.End })
		})
	})
}
