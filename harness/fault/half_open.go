package fault

import (
	"context"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
)

var halfOpen = define("HalfOpen",
	"the member's open client connections go silent for good, without an error; new ones work",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		scope := memberScope(record.Silent, on.member)
		scope.Strands = true
		return harness.Plan{
			Scope: scope,
			// The control client makes new connections, so it is not affected by this fault. The fault therefore needs its own failover
			// bound.
			Bound:   record.FailoverBound{Name: "silent cluster", Recovery: w.Bounds().SilentCluster(len(on.member.Cluster().Members()))},
			Lingers: on.member.Stranded,
			Do: func(context.Context) (func(context.Context) error, error) {
				on.member.StrandClients()
				return nil, nil
			},
		}, checkRunning(on.member)
	})

// HalfOpen makes a member's current client connections half-open, as when a firewall or NAT forgets them. All traffic on them is lost
// permanently, in both directions, and nothing is closed. New connections work, and there is nothing to heal.
//
// The record shows the fault as active until all these connections are closed, because a client may still try to use one. A manager that
// has only such connections cannot know that a new one would work until it gives them up.
func HalfOpen(m harness.Referrer) Fault { return halfOpen.onMember(m) }
