package scenarios

import (
	"fmt"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// isolation returns the scenarios in which faults in some clusters must not affect the others.
func isolation() []harness.Scenario {
	return []harness.Scenario{
		{
			Name:     "one-cluster-dies-of-many",
			Summary:  "One of five clusters goes down completely, and comes back minutes later.",
			Incident: "pingcap/tiproxy #1149: one unreachable cluster delays topology updates for all",
			Clusters: clustersOf(1, "alpha", "beta", "gamma", "delta", "epsilon"),
			Body:     oneOfManyClustersDies,
		},
		{
			Name:     "many-clusters-one-slow",
			Summary:  "One of ten clusters responds slowly.",
			Incident: "pingcap/tiproxy #1149: fetches that wait for each other",
			Clusters: clustersOf(1, tenNames()...),
			Body:     manyClustersOneSlow,
		},
		{
			Name:     "both-clusters-hurt",
			Summary:  "The leader's disk hangs in one cluster, and a member freezes in the other.",
			Incident: "tiproxy, topology fetch: simultaneous failures of two clusters were merged into one error",
			Clusters: clustersOf(3, "alpha", "beta"),
			Body:     faultsInBothClusters,
		},
	}
}

func tenNames() []string {
	names := []string{"alpha"}
	for i := range 9 {
		names = append(names, fmt.Sprintf("other%d", i+1))
	}
	return names
}

// otherClusters returns the names of all clusters except one.
func otherClusters(w *harness.World, except *harness.Cluster) []string {
	var names []string
	for _, c := range w.Clusters() {
		if c != except {
			names = append(names, c.Name())
		}
	}
	return names
}

func oneOfManyClustersDies(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager()

	kill := w.Inject(fault.Kill(alpha.Leader()))
	w.Sleep(4 * w.Timing().LeaseTTL) // long enough for an uncapped backoff to grow
	kill.RequireCalm(otherClusters(w, alpha)...)

	kill.Heal()
	w.RequireFresh(alpha)
	kill.RequireCalm(otherClusters(w, alpha)...)
}

func manyClustersOneSlow(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager()

	slow := w.Inject(fault.DelayClients(alpha.Leader(), 5*w.Timing().Heartbeat))
	slow.RequireRecovery(alpha)
	slow.RequireSteady(alpha)
	slow.RequireCalm(otherClusters(w, alpha)...)

	slow.Heal()
	w.RequireFresh(alpha)
}

func faultsInBothClusters(w *harness.World) {
	alpha, beta := w.Cluster("alpha"), w.Cluster("beta")
	leader, follower := alpha.Leader(), beta.Followers()[0]
	w.StartManager(harness.WatchOn(leader), harness.WatchOn(follower))

	hang := w.Inject(fault.HangDisk(leader))
	freeze := w.Inject(fault.Freeze(follower))
	hang.RequireRecovery(alpha)
	freeze.RequireRecovery(beta)

	hang.Heal()
	freeze.Heal()
	w.RequireFresh(alpha)
	w.RequireFresh(beta)
}
