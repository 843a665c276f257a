package scenarios

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// responses returns the scenarios in which a member does its work, but its events are late or its responses are lost.
func responses() []harness.Scenario {
	return []harness.Scenario{
		{
			Name:     "late-events",
			Summary:  "Events reach the client late, in bursts.",
			Incident: "etcd #17507, #20242: one slow stream starves the watches on it",
			Watches:  true,
			Body:     lateEvents,
		},
		{
			Name:     "answer-lost",
			Summary:  "A member executes the client's requests, but the responses are lost.",
			Incident: "etcd: a write in flight when the leader dies times out after seven seconds, and may have taken effect",
			Body:     responseLost,
		},
	}
}

func lateEvents(w *harness.World) {
	alpha := w.Cluster("alpha")
	follower := alpha.Followers()[0]
	w.StartManager(harness.WatchOn(follower))

	// A manager with a freshness probe must notice the delay, and move to another member. A manager without one cannot notice it, so for
	// such a manager the delay stays well within the steady-state staleness limit.
	delay := 2 * w.Bounds().Tolerable()
	if w.Timing().ProbeInterval == 0 {
		delay = min(delay, w.Bounds().SteadyStateLimit()/2)
	}

	late := w.Inject(fault.DelayWatch(follower, delay))
	late.RequireRecovery(alpha)
	late.RequireCalm("beta")

	late.Heal()
	w.RequireFresh(alpha)
}

func responseLost(w *harness.World) {
	alpha := w.Cluster("alpha")
	leader := alpha.Leader()
	w.StartManager(harness.WatchOn(leader))

	var lost *harness.Injection
	for _, method := range []string{"Range", "Put", "DeleteRange", "Txn", "LeaseGrant"} {
		lost = w.Inject(fault.DropAnswer(leader, method))
	}
	lost.RequireRecovery(alpha)
	lost.RequireCalm("beta")
}
