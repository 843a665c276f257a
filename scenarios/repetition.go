package scenarios

import (
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// repetition returns the scenarios whose bugs show only when something happens many times.
func repetition() []harness.Scenario {
	return []harness.Scenario{
		{
			Name:     "repeated-reloads",
			Summary:  "Reloads keep changing one cluster's endpoints, and removing and adding another. Nothing may pile up.",
			Incident: "clientv3: a replaced client keeps its connections and goroutines until it is closed",
			GoCode:   true,
			Body:     repeatedReloads,
		},
		{
			Name:     "repeated-failovers",
			Summary:  "The client loses its member again and again, to a reset or a blackhole. Nothing may pile up.",
			Incident: "Go: a goroutine that serves one watch outlives it, if it has the context of the whole client",
			GoCode:   true,
			Body:     repeatedFailovers,
		},
		{
			Name:     "long-outages",
			Summary:  "A cluster is unreachable three times, for up to several minutes. The client must return within its bound.",
			Incident: "TiDB #69047: gRPC's pause between two dials grows to two minutes, unless the client limits it",
			// Each cluster has one member. With more, one lucky dial would hide gRPC's long pauses between dials.
			Clusters: clustersOf(1, "alpha", "beta"),
			GoCode:   true,
			Backoff:  true,
			Body:     longOutages,
		},
	}
}

func repeatedReloads(w *harness.World) {
	alpha, beta := w.Cluster("alpha"), w.Cluster("beta")
	w.StartManager()

	w.CheckGrowth(func() {
		w.Sleep(reconfigDelay)
		w.Inject(fault.AddMember(alpha))
		w.Manage(alpha)

		w.Sleep(reconfigDelay)
		members := alpha.Members()
		w.Inject(fault.RemoveMember(members[len(members)-1]))
		w.Manage(alpha, beta)

		w.RequireFresh(alpha)
		w.RequireFresh(beta)
	})
}

func repeatedFailovers(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager(harness.WatchOn(alpha.Leader()))

	failOver := func(newFault func(harness.Referrer) fault.Fault) {
		lost := w.Inject(newFault(attachedOrLeader(alpha)))
		w.Sleep(w.Timing().Election) // RequireFresh returns at once for a manager without a view
		w.RequireFresh(alpha)
		lost.RequireCalm("beta")

		lost.Heal()
		w.Sleep(w.Bounds().Attach()) // gives the client time to reconnect to the healed member
	}
	w.CheckGrowth(func() {
		failOver(fault.Reset)
		failOver(fault.Blackhole)
	})
}

func longOutages(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager()

	// With its default backoff, gRPC dials about 43, 70, 113, 181 and 291 s into an outage. Each outage below ends early in one of those
	// pauses, so a client without a backoff cap reconnects late.
	outages := []time.Duration{45 * time.Second, 130 * time.Second, 210 * time.Second}
	if !w.Timing().Virtual() {
		outages = outages[:1]
		w.Note("the outages of several minutes run only in virtual time")
	}

	for _, length := range outages {
		outage := w.Inject(fault.Reset(alpha.Leader()))
		w.Sleep(length)
		outage.RequireCalm("beta")

		outage.Heal()
		w.RequireFresh(alpha)
	}
}
