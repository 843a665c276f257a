package harness

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/trouble"
	"github.com/stormwatch/stormwatch/harness/record"
)

// pingTimeout is the shortest keepalive timeout that is safe in production. grpc-go also uses it as TCP_USER_TIMEOUT, so with a shorter
// one a brief loss of packets closes healthy connections.
const pingTimeout = 3 * time.Second

// allowance returns how stale a view may be because of a fault. The client's promise comes first. Without one, a client that has only its
// keepalive to detect a dead connection gets the time that this takes.
func (w *World) allowance(fault string, plan Plan, scope record.Scope) record.Allowance {
	if within, promised := w.candidate.Within.forFault(fault); promised {
		return record.Allowance{Name: record.Promised, Recovery: within, Lasting: plan.Allowance.Lasting}
	}
	b := w.Bounds()
	own := w.candidate.timing(b.Timing) // without a poll that was seen on the wire: the client may watch other keys
	if own.ProbeInterval > 0 || own.IdleTimeout > 0 || own.Poll > 0 || !killsConnections(fault, scope) {
		return plan.Allowance
	}
	// Its idle connections to the other two members may be dead too, and it pings them only when it tries them.
	needed := b.Timing.Load + b.DeadConnection() + max(b.Attach(), 2*pingTimeout) + b.Calm()
	if needed <= max(plan.Allowance.Recovery, b.Regain(1)) {
		return plan.Allowance
	}
	return record.Allowance{Name: trouble.Keepalive, Recovery: needed, Lasting: plan.Allowance.Lasting}
}

// killsConnections reports whether a fault leaves client connections open, but lets nothing through.
func killsConnections(fault string, scope record.Scope) bool {
	const dead = record.Unreachable | record.Silent
	return fault == "HalfOpen" || slices.ContainsFunc(scope.Members, func(m record.Touched) bool { return m.Effect&dead == dead })
}
