package bound

import "time"

// Term is one summand of a bound. What describes it, and Long is its duration.
type Term struct {
	What string
	Long time.Duration
}

// Terms returns the summands of the named failover bound. It knows only the default bound, FailoverBound(1), whose name is "T", and returns
// nil for any other name. It ignores Timing.Within.
func (b Bounds) Terms(allowance string) []Term {
	if allowance != "T" {
		return nil
	}
	return []Term{
		{"the wait for the next update", b.Timing.Load},
		{"noticing a silent member", b.silentNotice() + b.Timing.CompareInterval},
		{"attaching to another member", b.Attach()},
		{"delivering the update to the view", b.DeliveryTime()},
	}
}
