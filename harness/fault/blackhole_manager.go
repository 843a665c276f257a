package fault

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

var blackholeManager = define("BlackholeManager",
	"all traffic between one client and the cluster is blocked; connections stay open, and other clients are unaffected",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Switches: managerSwitches(on, hold, point.ClientAccept, point.ClientRead, point.ClientWrite),
		}, nil
	})

// BlackholeManager blocks all traffic between one manager (numbered from 1) and all members of a cluster: open connections stay open, new
// ones are neither accepted nor refused. Other managers still reach the cluster.
func BlackholeManager(c *harness.Cluster, manager int) Fault {
	return Fault{blackholeManager, arguments{cluster: c.Name(), manager: manager}}
}

// managerSwitches returns switches that apply decision d at the given failpoints of every member, but only to the connections of one
// manager.
func managerSwitches(on resolvedArgs, d point.Decision, at ...point.Name) []harness.Switch {
	var switches []harness.Switch
	for _, m := range on.cluster.Members() {
		for _, n := range at {
			switches = append(switches, switchesAt(m, d, n.Of(on.manager))...)
		}
	}
	return switches
}
