package harness

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/record"
)

// keepaliveRecovery is how long a manager with the recommended keepalive takes to move its watch off a dead connection. The first ping is
// sent after PingTime, and times out. The idle connections to the other two members may be dead too, and gRPC pings each of them only once
// it is used, which costs two more timeouts. The attempt that finally succeeds gets 2 s.
const keepaliveRecovery = bound.PingTime + 3*bound.PingTimeout + 2*time.Second

// failoverBoundFor returns the failover bound to record for the fault. A limit set by the user takes precedence, and replaced is then the
// bound that would apply without that limit. Otherwise replaced is nil.
func (w *World) failoverBoundFor(f Fault, plan Plan) (_ record.FailoverBound, replaced *record.FailoverBound) {
	fault := f.Name()
	if step, ok := f.(interface{ StepOf() string }); ok && w.candidate.Within.Of[step.StepOf()] > 0 {
		fault = step.StepOf()
	}

	derived := w.derivedBoundFor(plan)
	if within, hasUserLimit := w.candidate.Within.forFault(fault); hasUserLimit {
		return record.FailoverBound{Name: record.UserLimit, Recovery: within, Lasting: plan.Bound.Lasting}, &derived
	}
	return derived, nil
}

// derivedBoundFor returns the plan's bound, unless the manager can detect the fault only through gRPC's keepalive. In that case the bound
// is raised to the time that a keepalive needs.
func (w *World) derivedBoundFor(plan Plan) record.FailoverBound {
	b := disruption.WithoutUserLimit(w.Timing())
	// Use the timing that the user declared. b.Timing may also have a poll interval that the harness inferred from the traffic, but a
	// manager that polls some keys may depend on a watch for others.
	own := w.candidate.timing(b.Timing)
	if own.ProbeInterval > 0 || own.IdleTimeout > 0 || own.Poll > 0 || !w.keepaliveHelps(plan) {
		return plan.Bound
	}
	needed := b.Timing.Load + keepaliveRecovery + b.DeliveryTime()
	if needed <= max(plan.Bound.Recovery, b.FailoverBound(1)) {
		return plan.Bound
	}
	return record.FailoverBound{Name: disruption.KeepaliveBound, Recovery: needed, Lasting: plan.Bound.Lasting}
}

// keepaliveHelps reports whether gRPC's keepalive would get the manager out of the fault. It would if the fault leaves connections open but
// silent, and a new connection may work.
func (w *World) keepaliveHelps(plan Plan) bool {
	// Consider only the plan's failpoints, and not plan.Scope. That also marks a stopped member as silent, but a stopped member resets its
	// connections, so no keepalive is needed to detect it.
	scope := scopeOf(w.Bounds(), plan.Switches, record.Scope{})
	const dead = record.Unreachable | record.Silent
	silent := slices.ContainsFunc(scope.Members, func(m record.Touched) bool { return m.Effect&dead == dead })
	halfOpen := plan.Scope.Strands && !plan.Scope.Itself()
	return halfOpen || silent && !w.candidate.OneEndpoint
}
