package disruption

import "time"

// Slow is the recovery time above which the output notes that the manager was slow, even if the run passed.
const Slow = 30 * time.Second

// Stall is a period in which a view exceeded the steady-state staleness limit. Age is the largest staleness in that period.
type Stall struct {
	From, To, Age time.Duration
	// Dropped means that the view lost an entry that it had shown and that still existed in etcd. That counts as a stall however briefly
	// the entry was missing.
	Dropped bool
}

// Recovery describes how a view recovered after a fault started or ended. It covers the time until the next start or end of a fault.
type Recovery struct {
	Cluster string
	// Fault is the kind of the fault. Healed is true for the recovery after the fault's end, and false for the one after its start.
	Fault  string
	Healed bool
	// Event describes the start or end of the fault, and From is its time. Limit, Took, Waited and Control count from From.
	Event string
	From  time.Duration
	// Since is when the view began to recover. It equals From, unless the view had still not recovered from an earlier start or end of a
	// fault. Then Since is the time of the first such event.
	Since time.Duration
	// Limit is how long the recovery may take. Bound is the name of that failover bound, such as "T" for the default.
	Limit time.Duration
	Bound string
	// Took is how long the view needed to become fresh with no further stall. It is negative if that did not happen within Waited, which is
	// how long the recovery was observed.
	Took, Waited time.Duration
	Stalls       []Stall
	// Late means that the view missed Limit. A negative Took does not imply Late, because another fault may start or end before the limit
	// expires.
	Late bool
	// NoUpdates means that Took exceeds the default failover bound only because there was no update for the view to show. Took then does
	// not measure the manager.
	NoUpdates bool
	// Tolerated means that the view kept stalling, but stayed within the staleness that the user's limit allows. The recovery is then not
	// late, although Took may be negative or above Limit.
	Tolerated bool
	// Control is how long the control client took to recover. Lag is how much later the harness may have observed a view that recovered
	// equally fast, since it only samples the view. Both are set only for a user limit.
	Control, Lag time.Duration
}

// End returns when the observation of this recovery ended, normally because another fault started or ended, or because the run ended.
func (r Recovery) End() time.Duration { return r.From + r.Waited }

// IsFeasible reports whether any manager could have met Limit, judging by how long the control client took.
func (r Recovery) IsFeasible() bool { return r.Control+r.Lag <= r.Limit }

// IsStalling reports whether the view has stalled repeatedly, and has not been fresh for long enough since to show that this has stopped.
func (r Recovery) IsStalling() bool {
	n := len(r.Stalls)
	return n > 1 && r.End() < r.Stalls[n-1].To+r.Probation()
}

// Probation returns how long a view must stay fresh after repeated stalls before it counts as recovered. That is twice the longest time
// between two of its stalls. For example, a view that stalled again after 5 s must stay fresh for 10 s.
func (r Recovery) Probation() (probation time.Duration) {
	for i := 1; i < len(r.Stalls); i++ {
		probation = max(probation, 2*(r.Stalls[i].From-r.Stalls[i-1].To))
	}
	return probation
}

// MaxAge returns how stale the view got in its worst stall.
func (r Recovery) MaxAge() (age time.Duration) {
	for _, s := range r.Stalls {
		age = max(age, s.Age)
	}
	return age
}

// Lasting returns Took if the recovery has lasted. It returns a negative duration if the view may only be between two stalls; see
// [Recovery.IsStalling].
func (r Recovery) Lasting() time.Duration {
	if r.IsStalling() {
		return -1
	}
	return r.Took
}
