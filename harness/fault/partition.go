package fault

import (
	"errors"
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness"
)

var partition = define("Partition", "two groups of members are cut off from each other, in both directions",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Switches: partitionSwitches(on.group, on.others, true),
		}, checkGroups(on)
	})

// Partition cuts two groups of members off from each other, in both directions. Both must be in the same cluster.
func Partition(a, b []harness.Referrer) Fault {
	return Fault{partition, arguments{group: refsOf(a), others: refsOf(b)}}
}

// checkGroups returns an error unless the groups have links between them that can be cut.
func checkGroups(on resolvedArgs) error {
	if len(on.group) == 0 || len(on.others) == 0 {
		return errors.New("a group is empty: a partition needs members on both sides")
	}
	all := slices.Concat(on.group, on.others)
	for i, m := range all {
		if slices.Contains(all[:i], m) {
			return fmt.Errorf("%s is in the groups twice", m)
		}
		if m.Cluster() != all[0].Cluster() {
			return fmt.Errorf("%s and %s are in different clusters, so there is no link to cut", all[0], m)
		}
	}
	return checkRunning(all...)
}

var partitionOneWay = define("PartitionOneWay",
	"raft traffic from the first group of members to the second is lost; the other direction still works",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Switches: partitionSwitches(on.group, on.others, false),
		}, checkGroups(on)
	})

// PartitionOneWay drops all raft traffic from one group of members to another. The opposite direction still works: the first group receives
// from the second, but the second does not receive from the first.
func PartitionOneWay(from, to []harness.Referrer) Fault {
	return Fault{partitionOneWay, arguments{group: refsOf(from), others: refsOf(to)}}
}
