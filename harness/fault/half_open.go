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
			// The control client reconnects, so it does not see this fault.
			Allowance: record.Allowance{Name: "silent cluster", Recovery: w.Bounds().SilentCluster(len(on.member.Cluster().Members()))},
			Lingers:   on.member.Stranded,
			Do: func(context.Context) (func(context.Context) error, error) {
				on.member.StrandClients()
				return nil, nil
			},
		}, checkRunning(on.member)
	})

// HalfOpen makes a member's current client connections half-open, as when a firewall or NAT forgets them: all traffic on them is lost
// permanently, in both directions, and nothing is closed. New connections work. There is nothing to heal. The fault is recorded as active
// until all these connections are closed, since a client may try one until then. A manager may have only old connections, and cannot know
// that new ones would work until it gives those up.
func HalfOpen(m harness.Referrer) Fault { return halfOpen.onMember(m) }
