package diagnosis

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/check"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A manager whose Apply or Close hangs cannot act any more. The failures that follow say nothing about its other code.

// firstHang returns when the first call began that never returned; Never if all did.
func firstHang(r *record.Record, verdicts []record.Verdict) time.Duration {
	first := delivery.Never
	for _, v := range verdicts {
		if rule.IsHungCall(v.Rule) {
			first = min(first, newFailure(r, v).callBegan())
		}
	}
	return first
}

// callBegan returns when the hung call that is this failure began.
func (f *failure) callBegan() time.Duration {
	if f.hasRule(rule.HungClose) {
		return f.ManagerClose
	}
	if e, ok := f.lastReload(f.v.At); ok {
		return e.At
	}
	return f.ManagerStart
}

// followsHang reports whether a failure lies wholly after the start of a hung call, and may be its effect. No hang explains wrong data, two
// owners or a crash.
func (f *failure) followsHang(began time.Duration) bool {
	if rule.IsHungCall(f.v.Rule) {
		return began < f.callBegan()
	}

	beganEarlier := f.v.At < began || slices.ContainsFunc(f.v.Wrong, func(w record.Wrong) bool { return w.From < began })
	isUnsafe := f.fromCheck(check.NothingLost, check.NoWayBack) || f.hasRule(rule.TwoOwners, rule.WithoutKey)
	return !beganEarlier && !isUnsafe && !crashed(f)
}
