package diagnosis

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A manager whose Apply or Close hangs cannot act any more. The failures that follow are consequences of the hang, so they get no diagnosis
// of their own.

// firstHang returns the start time of the first Apply or Close call that never returned, or delivery.Never if no call hung.
func firstHang(r *record.Record, verdicts []record.Verdict) time.Duration {
	first := delivery.Never
	for _, v := range verdicts {
		if rule.IsHungCall(v.Rule) {
			first = min(first, newFailure(r, v).callBegan())
		}
	}
	return first
}

// callBegan returns the start time of the hung Apply or Close call that this failure reports.
func (f *failure) callBegan() time.Duration {
	if f.hasRule(rule.HungClose) {
		return f.ManagerClose
	}
	if e, ok := f.lastReload(f.v.At); ok {
		return e.At
	}
	return f.ManagerStart
}

// followsHang reports whether the failure may be a consequence of a hung call that started at the time began. The whole failure must lie
// after that time. Wrong data, two owners of a lock and a crash are never blamed on a hang.
func (f *failure) followsHang(began time.Duration) bool {
	if rule.IsHungCall(f.v.Rule) {
		return began < f.callBegan()
	}

	beganEarlier := f.v.At < began || slices.ContainsFunc(f.v.Violations, func(w record.Violation) bool { return w.From < began })
	isUnsafe := f.fromCheck(rule.NothingLost, rule.NoWayBack) || f.hasRule(rule.TwoOwners, rule.WithoutKey, rule.ClaimAfterLoss)
	return !beganEarlier && !isUnsafe && !crashed(f)
}
