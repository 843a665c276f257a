package fault

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
)

var isolate = define("Isolate", "the member is cut off from all its peers, in both directions; clients still reach it",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Switches: partitionSwitches([]*cluster.Member{on.member}, peers(on.member), true),
		}, checkRunning(on.member)
	})

// Isolate cuts a member off from all its peers, in both directions. Clients still reach it.
func Isolate(m harness.Referrer) Fault { return isolate.onMember(m) }

// partitionSwitches returns the switches that drop all raft traffic from one group to another. If back is set, they drop the traffic in the
// other direction too.
func partitionSwitches(from, to []*cluster.Member, back bool) []harness.Switch {
	var switches []harness.Switch
	for _, a := range from {
		for _, b := range to {
			switches = append(switches, peerSwitches(a, b, drop)...)
			if back {
				switches = append(switches, peerSwitches(b, a, drop)...)
			}
		}
	}
	return switches
}
